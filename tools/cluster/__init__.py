"""Several hosts on one machine, for `make cluster` and the end-to-end tests. Needs root on Linux."""
