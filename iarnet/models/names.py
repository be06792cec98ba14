"""Names that the CLI needs at startup. This module must not import Pydantic (decision 0206)."""

DEFAULT_PROJECT = "default"
"""The project of everything that was created without one. It always exists."""

HIGH_AVAILABILITY_KEY = "*.high_availability"
"""The override of the top-level key `high_availability` of `iarnet.yaml`."""

NAMED_VOLUME_TYPE, NAMED_VOLUME_KEY = "files", "server/data"
"""A named volume is a resource of this type, and its data is in the resource's volume with this key."""
