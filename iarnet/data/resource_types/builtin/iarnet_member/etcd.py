"""This container's etcd, through its JSON gateway (https://etcd.io/docs/v3.5/dev-guide/api_grpc_gateway/)."""

import base64
import json
import os
import subprocess
from typing import Any
from urllib.parse import urlsplit

from .certificates import TLS_DIRECTORY
from .report import ClusterState, EtcdMember
from .settings import ETCD_CLIENT_PORT, ETCD_PEER_PORT, LIMIT_MINIMUMS, LOOPBACK, MemberError, Settings
from .transport import request_json
from .volume import Identity, Volume

SCOPE = "iarnet"
_PREFIX = f"/service/{SCOPE}/"


def start_etcd(settings: Settings, volume: Volume, identity: Identity) -> subprocess.Popen[bytes]:
    """Start etcd. It ignores the options `initial-*` once it has data."""
    client_url = f"http://{LOOPBACK}:{ETCD_CLIENT_PORT}"
    options = {
        "name": settings.name,
        "data-dir": volume.etcd,
        "listen-client-urls": client_url,
        "advertise-client-urls": client_url,
        "listen-peer-urls": _build_peer_url("0.0.0.0"),
        "initial-advertise-peer-urls": _build_peer_url(settings.name),
        "initial-cluster": ",".join(f"{name}={_build_peer_url(name)}" for name in identity.peers),
        "initial-cluster-state": "new" if len(identity.peers) == 1 else "existing",
        "initial-cluster-token": identity.cluster,
        "peer-cert-file": TLS_DIRECTORY / "etcd.crt",
        "peer-key-file": TLS_DIRECTORY / "etcd.key",
        "peer-trusted-ca-file": TLS_DIRECTORY / "authority.crt",
        "peer-client-cert-auth": "true",
        # Gateways hide the address of a peer.
        "experimental-peer-skip-client-san-verification": "true",
        # Twice the defaults, in milliseconds, for busy machines. An election still ends within `retry_timeout`.
        "heartbeat-interval": 200,
        "election-timeout": 2000,
        "pre-vote": "true",
        # The check refuses even a learner while any member is down, so two lost members could not be replaced.
        "strict-reconfig-check": "false",
        "auto-compaction-mode": "revision",
        "auto-compaction-retention": 1000,
        "snapshot-count": 5000,
        "max-wals": 2,
        "logger": "zap",
        "log-level": "error",
    }
    argv = ["etcd", *(f"--{name}={value}" for name, value in options.items())]
    environment = {"PATH": settings.environment["PATH"], "GOMAXPROCS": "2"}
    if os.uname().machine == "aarch64":  # etcd 3.4 otherwise refuses to start
        environment["ETCD_UNSUPPORTED_ARCH"] = "arm64"
    return subprocess.Popen(argv, env=environment, stdin=subprocess.DEVNULL, start_new_session=True)


def read_cluster_state() -> ClusterState | None:
    """Return the members and Patroni's keys, or None unless this member votes in a quorum."""
    try:
        # Without a leader, a read would wait for its timeout.
        if not _call("maintenance/status").get("leader"):
            return None
        found = _call("kv/range", key=_encode(_PREFIX), range_end=_encode(_PREFIX[:-1] + "0"))
        members = _parse_members(_call("cluster/member/list"))
    except MemberError:
        return None
    keys = {
        _decode(each["key"]).removeprefix(_PREFIX): _decode(each.get("value", "")) for each in found.get("kvs", [])
    }
    config, sync = (json.loads(keys.get(name) or "{}") for name in ("config", "sync"))
    parameters = config.get("postgresql", {}).get("parameters", {})
    return ClusterState(
        members=members,
        leader=keys.get("leader"),
        live_nodes=[key.removeprefix("members/") for key in keys if key.startswith("members/")],
        eligible_nodes=[node for node in (sync.get("leader"), *(sync.get("sync_standby") or "").split(",")) if node],
        is_synchronous=config.get("synchronous_mode", False),
        is_strict=config.get("synchronous_mode_strict", False),
        limits={name: int(parameters[name]) for name in LIMIT_MINIMUMS if name in parameters},
    )


def read_lock_lifetime(node: str, timeout_s: float) -> int:
    """Return for how many more seconds a node holds the leader lock, or 0 if it does not hold it."""
    found = _call("kv/range", timeout_s, key=_encode(f"{_PREFIX}leader")).get("kvs")
    if not found or _decode(found[0]["value"]) != node:
        return 0
    return max(0, int(_call("lease/timetolive", timeout_s, ID=found[0]["lease"]).get("TTL", 0)))


def read_config() -> tuple[dict[str, Any], str]:
    """Return Patroni's dynamic configuration, which is empty in a new cluster, and its revision."""
    found = _call("kv/range", key=_encode(f"{_PREFIX}config")).get("kvs")
    return (json.loads(_decode(found[0]["value"])), found[0]["mod_revision"]) if found else ({}, "0")


def write_config(config: dict[str, Any], revision: str) -> None:
    """Replace Patroni's dynamic configuration. Raises `MemberError` if it has changed since `revision`."""
    key = _encode(f"{_PREFIX}config")
    put = {"request_put": {"key": key, "value": _encode(json.dumps(config))}}
    compare = {"key": key, "target": "MOD", "mod_revision": revision}
    if not _call("kv/txn", compare=[compare], success=[put]).get("succeeded"):
        raise MemberError("Another member has just changed the configuration.")


def clear_eligible_nodes() -> None:
    """Delete Patroni's synchronous state unless there is a leader. The most advanced replica is then elected."""
    compare = {"key": _encode(f"{_PREFIX}leader"), "target": "CREATE", "create_revision": 0}
    _call("kv/txn", compare=[compare], success=[{"request_delete_range": {"key": _encode(f"{_PREFIX}sync")}}])


def add_learner(name: str) -> list[EtcdMember]:
    """Add a member without a vote, and return all members."""
    return _parse_members(_call("cluster/member/add", 8, peerURLs=[_build_peer_url(name)], isLearner=True))


def promote_learner(member_id: str) -> None:
    """Give a learner its vote. Raises `MemberError` until it has caught up."""
    _call("cluster/member/promote", 8, ID=member_id)


def remove_member(member_id: str) -> None:
    """Remove a member. The others refuse its ID from then on."""
    _call("cluster/member/remove", 8, ID=member_id)


def is_etcd_leader() -> bool:
    """Return whether this member leads etcd, which is independent of who is the primary."""
    status = _call("maintenance/status")
    return bool(status.get("leader") == status["header"]["member_id"])


def transfer_leadership(member_id: str) -> None:
    """Make another member the leader of etcd. Only the leader can."""
    _call("maintenance/transfer-leadership", 5, targetID=member_id)


def _call(method: str, timeout_s: float = 2.5, **fields: object) -> dict[str, Any]:
    return dict(request_json(LOOPBACK, ETCD_CLIENT_PORT, f"/v3/{method}", fields, timeout_s=timeout_s))


def _parse_members(response: dict[str, Any]) -> list[EtcdMember]:
    members = []
    for each in response["members"]:
        # A member has no name until it has started.
        name = urlsplit(each["peerURLs"][0]).hostname or ""
        node = f"{name}-{int(each['ID']) % 2**32:08x}"
        members.append(EtcdMember(name=name, id=each["ID"], node=node, is_learner=each.get("isLearner", False)))
    return sorted(members, key=lambda member: member["name"])


def _build_peer_url(host: str) -> str:
    return f"https://{host}:{ETCD_PEER_PORT}"


def _encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def _decode(text: str) -> str:
    return base64.b64decode(text).decode()
