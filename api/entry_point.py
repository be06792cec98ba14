"""The settings of the process that has received a request, which may differ from those of the leader."""

from starlette.types import Scope

from iarnet.models.base import Value

ENTRY_POINT_KEY = "iarnet.entry_point"
"""The key of the scope in which a forwarded request has its `EntryPoint`. Only the internal listener sets it."""


class EntryPoint(Value):
    """How clients reach one process. The fields are those of `ApiContext`."""

    allowed_hosts: tuple[str, ...] = ()
    public_url: str = ""
    has_temporal_ui: bool = False


def get_entry_point(scope: Scope) -> EntryPoint | None:
    """Return the entry point of a request that a follower has forwarded, or None for any other."""
    entry_point: EntryPoint | None = scope.get(ENTRY_POINT_KEY)
    return entry_point
