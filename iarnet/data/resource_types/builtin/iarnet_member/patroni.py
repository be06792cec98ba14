"""This container's Patroni, versions 3.0 to 4 (https://patroni.readthedocs.io/en/latest/patroni_configuration.html)."""

import json
import subprocess
from typing import Any

from .etcd import SCOPE
from .postgres import WRAPPER_DIRECTORY, read_configured_parameter
from .report import ClusterState
from .settings import (
    CLUSTER_ROLE,
    ETCD_RELAY_PORT,
    LIMIT_MINIMUMS,
    LOOPBACK,
    PATRONI_PORT,
    POSTGRES_PORT,
    RUNTIME_DIRECTORY,
    SOCKET_DIRECTORY,
    Settings,
)
from .transport import build_authorization, request_json
from .volume import Volume, write_durably

_CONFIG_FILE = RUNTIME_DIRECTORY / "patroni.yml"
_REPLICATION_PARAMETERS = {
    # Commits wait this long for a synchronous standby whose machine is lost, before another takes its place.
    "wal_sender_timeout": "15s",
    "wal_receiver_timeout": "15s",
    # After a promotion, commits wait until a standby has reconnected.
    "wal_retrieve_retry_interval": "500ms",
    # A member that has fallen further behind is cloned again.
    "max_slot_wal_keep_size": "2GB",
}


def write_local_config(settings: Settings, volume: Volume, node: str, *, is_standing_by: bool = False) -> None:
    """Write Patroni's file. A member that `is_standing_by` is not chosen as a synchronous standby."""
    role = {"username": CLUSTER_ROLE, "password": settings.derive_secret("postgres")}
    config = {
        "scope": SCOPE,
        "name": node,
        # These loggers report every cycle.
        "log": {"loggers": {"patroni.__main__": "WARNING", "patroni.ha": "WARNING"}, "traceback_level": "DEBUG"},
        "restapi": {
            "listen": f"0.0.0.0:{PATRONI_PORT}",
            "connect_address": f"{settings.name}:{PATRONI_PORT}",
            "authentication": {"username": "iarnet", "password": settings.derive_secret("api")},
        },
        # With `use_proxies`, it never turns to the etcd of another member.
        "etcd3": {"hosts": [f"{LOOPBACK}:{ETCD_RELAY_PORT}"], "use_proxies": True},
        "watchdog": {"mode": "off"},
        "tags": {"nosync": is_standing_by},
        "postgresql": {
            "listen": f"*:{POSTGRES_PORT}",
            "connect_address": f"{settings.name}:{POSTGRES_PORT}",
            "data_dir": str(volume.data),
            "config_dir": str(volume.config),
            "custom_conf": str(volume.data / "postgresql.conf"),
            "pgpass": str(RUNTIME_DIRECTORY / "pgpass"),
            "use_unix_socket": True,
            "use_unix_socket_repl": True,
            "authentication": {"superuser": role, "replication": role},
            "use_pg_rewind": True,
            "remove_data_directory_on_rewind_failure": True,
            "remove_data_directory_on_diverged_timelines": True,
            "basebackup": {"checkpoint": "fast"},
            "parameters": {
                "unix_socket_directories": str(SOCKET_DIRECTORY),
                "hba_file": str(volume.data / "pg_hba.conf"),
                "ident_file": str(volume.data / "pg_ident.conf"),
                **_REPLICATION_PARAMETERS,
            },
        },
    }
    write_durably(_CONFIG_FILE, json.dumps(config))


def start_patroni(settings: Settings) -> subprocess.Popen[bytes]:
    """Start Patroni in a process group of its own, which includes its clones and rewinds but not the server."""
    path = f"{WRAPPER_DIRECTORY}:{settings.environment['PATH']}"
    environment = {**settings.environment, "PATH": path, "PGCONNECT_TIMEOUT": "10", "MALLOC_ARENA_MAX": "1"}
    argv = ["patroni", str(_CONFIG_FILE)]
    return subprocess.Popen(argv, env=environment, stdin=subprocess.DEVNULL, start_new_session=True)


def call_patroni(settings: Settings, path: str, body: object = None, *, timeout_s: float = 5) -> Any:
    """Call the REST API of this member's Patroni."""
    authorization = build_authorization(settings)
    return request_json(LOOPBACK, PATRONI_PORT, path, body, timeout_s=timeout_s, authorization=authorization)


def read_inherited_parameters(volume: Volume) -> dict[str, int | str]:
    """Return the founder's values of the parameters that Patroni would replace with its own defaults."""
    inherited: dict[str, int | str] = {
        name: max(minimum, int(read_configured_parameter(volume, name)))
        for name, minimum in {**LIMIT_MINIMUMS, "max_replication_slots": 10}.items()
    }
    inherited["wal_level"] = "logical" if read_configured_parameter(volume, "wal_level") == "logical" else "replica"
    inherited["track_commit_timestamp"] = read_configured_parameter(volume, "track_commit_timestamp")
    return inherited


def apply_settings(config: dict[str, Any], settings: Settings) -> dict[str, Any]:
    """Return the dynamic configuration with a member's settings. It must have the key `inherited_parameters`."""
    return config | {
        # The shortest lease that Patroni 4 accepts. It requires loop_wait + 2 * retry_timeout <= ttl.
        "ttl": 20,
        "loop_wait": 2,
        "retry_timeout": 9,
        "primary_start_timeout": 20,
        "max_timelines_history": 20,
        # The most advanced candidate is elected. A limit would prevent that during a bulk load.
        "maximum_lag_on_failover": 2**60,
        "check_timeline": not settings.is_synchronous,
        "synchronous_mode": settings.is_synchronous,
        "synchronous_mode_strict": settings.is_synchronous and config.get("synchronous_mode_strict", False),
        # Patroni 4 would keep the slots of removed members for 30 minutes. Those of the others are permanent.
        "member_slots_ttl": 0,
        "ignore_slots": [{"type": "logical"}],
        "postgresql": {"use_slots": True, "parameters": config["inherited_parameters"] | settings.limits},
    }


def apply_membership(config: dict[str, Any], state: ClusterState) -> dict[str, Any]:
    """Return the dynamic configuration with the slots and the number of synchronous standbys for these members.

    Synchronous replication becomes strict once there is a standby, so a database stays writable while it gets its
    first replica.
    """
    members = state["members"]
    has_standby = len(state["eligible_nodes"]) > 1 or config["synchronous_mode_strict"]
    return config | {
        "slots": {member["node"].replace("-", "_"): {"type": "physical"} for member in members},
        # Every majority then includes a member that has all commits.
        "synchronous_node_count": max(1, len(members) // 2),
        "synchronous_mode_strict": config["synchronous_mode"] and has_standby,
    }
