"""IARNet deploys applications to the machines that their owners have."""

__version__ = "0.1.0"
