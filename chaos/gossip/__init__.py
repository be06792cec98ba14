"""A deterministic simulation of gossip. See chaos/README.md."""
