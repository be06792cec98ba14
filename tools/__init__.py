"""Programs for developing IARNet: machine setup, test clusters, benchmarks and fault injection."""
