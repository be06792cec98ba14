"""One exception class for each error code, in the same hierarchy as on the node."""

from collections.abc import Mapping
from typing import Any

from .base_error import IarnetError as IarnetError
from .generated import error_classes
from .generated.error_classes import *  # noqa: F403


def create_error(details: Mapping[str, Any]) -> IarnetError:
    """Convert a problem document or a run's failure to an exception. An unknown code yields the base class."""
    code = details["code"]
    kind: type[IarnetError] = getattr(error_classes, code) if code in error_classes.__all__ else IarnetError
    fields = {name: details[name] for name in ("where", "hint", "status", "component", "log") if name in details}
    return kind(details.get("detail") or details.get("message", ""), code=code, **fields)
