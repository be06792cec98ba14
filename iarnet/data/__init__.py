"""Keeps the state that outlives instances.

Covers volumes and their moves, backups, managed resources and their types, and bindings.
"""
