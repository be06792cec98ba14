"""Process roles: a whole node, or only its API or worker, sharing Temporal and the store with other processes."""

from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig
from iarnet.models.node_process import ProcessRole


def apply_process_role(settings: Settings, role: ProcessRole) -> Settings:
    """Return the settings adjusted for a role.

    An API process runs no gateway, and uses no Docker engine unless `docker.host` is set.

    Raises:
        InvalidConfig: The role is `api` or `worker`, but Temporal or the database is not shared.
    """
    if role == "node":
        return settings
    _require(bool(settings.temporal.address), role, "temporal.address", "the shared Temporal server (host:7233)")
    _require(settings.shares_store, role, "database_url", "the shared database (postgresql://…)")
    if role == "worker":
        return settings
    return settings.model_copy(
        update={
            "docker": settings.docker.model_copy(update={"host": settings.docker.host or "none"}),
            "gateway": settings.gateway.model_copy(update={"enabled": False}),
        }
    )


def _require(condition: bool, role: ProcessRole, key: str, hint: str) -> None:
    if not condition:
        raise InvalidConfig(
            f"`iarnet node {role}` requires `{key}` to name a server that it shares with the other processes.",
            where=key,
            hint=f"Set {key} to {hint}, or run a complete node with `iarnet up`.",
        )
