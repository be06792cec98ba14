"""The shared base of the providers that run programs directly on the node's machine."""
