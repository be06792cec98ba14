"""The gRPC transport between nodes: links over mTLS, and the plaintext exchange of nodes outside a network."""
