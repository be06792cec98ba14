"""The state transitions of rollouts, and the comparison of their revisions."""
