"""The same Compose projects under Docker Compose and under IARNet."""
