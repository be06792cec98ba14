"""A real two-node Kubernetes cluster on this machine, for the tests and for `make up PROVIDER=kubernetes`."""
