"""Detection of PHP applications."""
