"""Detection of Python services."""
