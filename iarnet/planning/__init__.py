"""Turns a revision and the actual state into operations, without I/O.

`diff` is the entry point. Workflows execute its plans.
"""
