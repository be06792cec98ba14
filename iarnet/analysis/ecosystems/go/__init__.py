"""Detection of Go services."""
