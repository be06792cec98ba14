"""Detects the components of a repository, their dependencies and how to build them.

`engine` is the entry point. `service` runs it for a node, or calls an external analyzer.
"""
