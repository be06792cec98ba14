"""Managed resources: creating them, registering existing ones, and checking their health."""
