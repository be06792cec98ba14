"""Language detectors: each inspects one directory and returns the profile of the service in it."""
