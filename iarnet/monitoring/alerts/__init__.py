"""Evaluates alert rules inside the node, and delivers their notifications."""
