"""Static analysis of a repository: detects components, their dependencies and how to build them."""
