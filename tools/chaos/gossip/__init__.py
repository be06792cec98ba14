"""A deterministic simulation of gossip. See tools/chaos/README.md."""
