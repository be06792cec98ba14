"""What the providers that run programs directly on the node's machine have in common."""
