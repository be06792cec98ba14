"""Creates the objects that a node's domains share, and supervises its providers, gateways and network."""
