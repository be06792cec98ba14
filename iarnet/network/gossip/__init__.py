"""The gossip protocol as a state machine without I/O, clock or cryptography. See docs/gossip.md."""
