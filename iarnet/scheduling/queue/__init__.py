"""The order, admission and state transitions of queued work."""
