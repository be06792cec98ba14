"""Swarm groups: membership, the election of a leader, and the order of a group's work."""
