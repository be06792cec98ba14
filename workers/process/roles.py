"""Process roles: a whole node, or only its API or worker, sharing Temporal and the store with other processes."""

from typing import Literal

from iarnet.config.services import ServiceGatewaySettings
from iarnet.config.settings import Settings, get_config_value, list_config_keys
from iarnet.errors import InvalidConfig

ProcessRole = Literal["node", "api", "worker"]

_NETWORK_KEYS = (
    "initial_peers",
    "discovery.",
    "network.",
    "gossip.",
    "agent.node_id",
    "agent.region",
    "agent.datacenter",
)


def apply_process_role(settings: Settings, role: ProcessRole) -> Settings:
    """Return the settings adjusted for a role.

    An API process runs no gateway, and uses no Docker engine unless `docker.host` is set.

    Raises:
        InvalidConfig: The role is `api` or `worker`, but Temporal or the database is not shared, or a setting of
            the network of nodes is set. A worker also refuses the service settings and most of `resources`.
    """
    if role == "node":
        return settings
    _require(bool(settings.temporal.address), role, "temporal.address", "the shared Temporal server (host:7233)")
    _require(settings.shares_store, role, "database_url", "the shared database (postgresql://…)")
    _reject_network_settings(settings, role)
    if role == "worker":
        _reject_monitor_settings(settings)
        _reject_service_settings(settings)
        return settings
    return settings.model_copy(
        update={
            "docker": settings.docker.model_copy(update={"host": settings.docker.host or "none"}),
            "gateway": settings.gateway.model_copy(update={"enabled": False}),
        }
    )


def _reject_network_settings(settings: Settings, role: ProcessRole) -> None:
    keys = [key for key in list_config_keys() if key.startswith(_NETWORK_KEYS) and key != "discovery.enabled"]
    if role == "worker":
        keys.append("grpc.analysis_listen_addr")
    defaults = Settings(data_dir=settings.data_dir)
    for key in keys:
        if get_config_value(settings, key) != get_config_value(defaults, key):
            raise InvalidConfig(
                f"`{key}` has no effect in `iarnet node {role}`, which does not connect to other nodes.",
                where=key,
                hint="Remove the setting, or run a complete node with `iarnet up`.",
            )


def _reject_monitor_settings(settings: Settings) -> None:
    if settings.resources.model_dump(exclude_defaults=True, exclude={"type_dir", "plugins"}):
        raise InvalidConfig(
            "`resources` has no effect in `iarnet node worker`, "
            "which monitors neither its host nor external resources.",
            where="resources",
            hint="Keep only `type_dir` and `plugins` in the section, or run a complete node with `iarnet up`.",
        )


def _reject_service_settings(settings: Settings) -> None:
    if settings.services or settings.service_gateway != ServiceGatewaySettings():
        key = "services" if settings.services else "service_gateway"
        raise InvalidConfig(
            f"`{key}` has no effect in `iarnet node worker`, which has no API to list and call services.",
            where=key,
            hint="Move the section to the configuration of `iarnet node api`.",
        )


def _require(condition: bool, role: ProcessRole, key: str, hint: str) -> None:
    if not condition:
        raise InvalidConfig(
            f"`iarnet node {role}` requires `{key}` to name a server that it shares with the other processes.",
            where=key,
            hint=f"Set {key} to {hint}, or run a complete node with `iarnet up`.",
        )
