"""The gossip protocol as a state machine, without I/O, clock or randomness of its own."""
