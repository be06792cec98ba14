"""The configuration of a member, which comes from its container's environment."""

import hmac
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Self

POSTGRES_PORT, ETCD_CLIENT_PORT, ETCD_PEER_PORT, PATRONI_PORT, SUPERVISOR_PORT = 5432, 2379, 2380, 8008, 8009
ETCD_RELAY_PORT = 2378
LOOPBACK = "127.0.0.1"
SOCKET_DIRECTORY = Path("/var/run/postgresql")
RUNTIME_DIRECTORY = SOCKET_DIRECTORY / "member"
"""Holds keys and passwords, which belong in no volume or backup."""
CLUSTER_ROLE = "iarnet_replication"
"""The superuser of Patroni. It does not depend on the user's own role or its password."""
LIMIT_MINIMUMS = {
    "max_connections": 25,
    "max_locks_per_transaction": 32,
    "max_prepared_transactions": 0,
    "max_wal_senders": 10,
    "max_worker_processes": 2,
}
"""The parameters that must be at least as high on a standby as on the primary, with their lowest values.

See "Hot Standby: Administrator's Overview" in the PostgreSQL manual.
"""

_RESERVED_PARAMETERS = frozenset(
    {
        "cluster_name",
        "config_file",
        "hot_standby",
        "primary_conninfo",
        "primary_slot_name",
        "recovery_min_apply_delay",
        "synchronous_standby_names",
        "wal_log_hints",
    }
)


class MemberError(Exception):
    """A failure whose message is a sentence for the operator."""


@dataclass(frozen=True)
class Settings:
    """The settings of one member. `parameters` are those of the resource's setting with that name."""

    name: str
    members: tuple[str, ...]
    is_synchronous: bool
    user: str
    data_directory: Path
    parameters: Mapping[str, str]
    environment: Mapping[str, str] = field(repr=False)

    @classmethod
    def from_environment(cls, environment: Mapping[str, str]) -> Self:
        """Read the settings. Raises `MemberError` if a variable is missing or a parameter would break replication."""
        for variable in ("IARNET_MEMBER", "IARNET_MEMBERS", "IARNET_CLUSTER_PASSWORD", "PGDATA"):
            if not environment.get(variable):
                raise MemberError(f"The variable {variable} is not set.")
        name, members = environment["IARNET_MEMBER"], tuple(environment["IARNET_MEMBERS"].split(","))
        if name not in members:
            raise MemberError(f"IARNET_MEMBERS does not list {name}.")
        parameters = dict(each.partition("=")[::2] for each in environment.get("POSTGRES_PARAMETERS", "").split())
        _check_parameters(parameters)
        return cls(
            name=name,
            members=members,
            is_synchronous=environment.get("IARNET_SYNCHRONOUS", "true") != "false",
            user=environment.get("POSTGRES_USER") or "postgres",
            data_directory=Path(environment["PGDATA"]),
            parameters=parameters,
            environment=dict(environment),
        )

    @property
    def limits(self) -> dict[str, int]:
        """The parameters among `LIMIT_MINIMUMS` that are set."""
        return {name: int(value) for name, value in self.parameters.items() if name in LIMIT_MINIMUMS}

    def derive_secret(self, purpose: str) -> str:
        """Return 32 bytes in hexadecimal that all members share, and that reveal no secret of another purpose."""
        return hmac.new(self.environment["IARNET_CLUSTER_PASSWORD"].encode(), purpose.encode(), "sha256").hexdigest()


def _check_parameters(parameters: Mapping[str, str]) -> None:
    for name, value in parameters.items():
        if name in _RESERVED_PARAMETERS or (name, value.lower()) == ("wal_level", "minimal"):
            raise MemberError(f"The parameter {name}={value} conflicts with replication. Remove it.")
        minimum = {**LIMIT_MINIMUMS, "max_replication_slots": 10}.get(name)
        if minimum is not None and not (value.isdecimal() and int(value) >= minimum):
            raise MemberError(f"With replicas, the parameter {name} must be a number of at least {minimum}.")
