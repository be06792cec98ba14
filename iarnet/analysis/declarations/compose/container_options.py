"""Translation of a Compose service's container options, such as DNS, ulimits and sysctls."""

import ipaddress
import re
from collections.abc import Callable, Mapping
from typing import Any

from pydantic import ValidationError

from iarnet.analysis.declarations.quantities import parse_duration_s, parse_memory_bytes
from iarnet.analysis.declarations.yaml_tree import YamlNode
from iarnet.models.container import (
    MAX_PIDS_LIMIT,
    MAX_STOP_GRACE_PERIOD_S,
    RESERVED_LABEL_PREFIXES,
    ContainerOptions,
    Ulimit,
)

_NAMESPACED_SYSCTL = re.compile(r"net\.|kernel\.(msg|shm|sem)|fs\.mqueue\.")
_MOUNT_OPTIONS = re.compile(r"(size=[0-9]+[kmgKMG]?|mode=[0-7]+|[ug]id=[0-9]+|r[ow]|(no)?(exec|suid|dev|atime))")


def parse_container_options(
    service: Mapping[str, YamlNode], labels: Mapping[str, str], tmpfs: Mapping[str, str]
) -> ContainerOptions:
    """Parse the container options of a service. Raises `InvalidComponent` with file and line.

    `labels` and `tmpfs` hold the entries that were declared in `label_file` and `volumes`.
    """
    values: dict[str, Any] = {"labels": dict(labels), "tmpfs": dict(tmpfs)}
    _validate("labels", values, next(iter(service.values()), None))
    for key, target, read in _OPTIONS:
        if key not in service or service[key].value is None:
            continue
        value = read(service[key])
        values[target] = values.get(target, {}) | value if isinstance(value, dict) else value
        _validate(target, values, service[key])
    return ContainerOptions(**values)


def _validate(target: str, values: Mapping[str, Any], node: YamlNode | None) -> None:
    try:
        ContainerOptions(**{target: values[target]})
    except ValidationError as error:
        raise (node or YamlNode(None, "", 1)).error(f"{target}: {error.errors()[0]['msg']}.") from error


def find_host_sysctls(node: YamlNode | None) -> list[tuple[str, YamlNode]]:
    """Return the sysctls that are not namespaced and would affect the whole host, each with its node."""
    return [(name, node) for name in _pairs(node) if not _NAMESPACED_SYSCTL.match(name)] if node else []


def _pairs(node: YamlNode) -> dict[str, str]:
    """Parse a mapping or a list of `name=value` strings."""
    if isinstance(node.value, dict):
        return {name: value.text(name) for name, value in node.value.items()}
    split = (item.text("A list item").partition("=") for item in node.items("The value"))
    return {name.strip(): value.strip() for name, _, value in split}


def _flag(node: YamlNode) -> bool:
    return node.text("A boolean").lower() in ("true", "yes", "on", "1")


def _strings(node: YamlNode) -> tuple[str, ...]:
    return tuple(item.text("A list item") for item in node.items("The value"))


def drop_reserved_labels(labels: Mapping[str, str]) -> dict[str, str]:
    """Drop labels with an empty name or a prefix that IARNet or Docker reserves."""
    return {name: value for name, value in labels.items() if name and not name.startswith(RESERVED_LABEL_PREFIXES)}


def parse_tmpfs(item: str) -> tuple[str, str]:
    """Split a tmpfs entry into its path and mount options, keeping only options that affect this mount alone."""
    directory, _, options = item.partition(":")
    return directory, ",".join(option for option in options.split(",") if _MOUNT_OPTIONS.fullmatch(option))


def _extra_hosts(node: YamlNode) -> dict[str, str]:
    """Parse `extra_hosts` (`name:address` or `name=address`). Of a list of addresses, the first is used."""
    if isinstance(node.value, dict):
        found = {name: (value.items(name) or [value])[0].text(name) for name, value in node.value.items()}
    else:
        split = (re.split("[=:]", item.text("extra_hosts"), maxsplit=1) for item in node.items("extra_hosts"))
        found = {name: rest[0] if rest else "" for name, *rest in split}
    return {name.strip(): _address(node, text.split(",")[0].strip().strip("[]")) for name, text in found.items()}


def _address(node: YamlNode, text: str) -> str:
    if text != "host-gateway":
        try:
            ipaddress.ip_address(text)
        except ValueError as error:
            raise node.error(
                f"{text[:60]!r} is not a valid IP address.", "Use name:192.0.2.1 or name:host-gateway."
            ) from error
    return text


def _ulimits(node: YamlNode) -> dict[str, Ulimit]:
    return {name: _ulimit(value) for name, value in node.mapping("ulimits").items()}


def _ulimit(node: YamlNode) -> Ulimit:
    spec = node.mapping("A ulimit") if isinstance(node.value, dict) else {"soft": node, "hard": node}
    if not {"soft", "hard"} & set(spec):
        raise node.error("A ulimit needs a soft or a hard value.")
    soft, hard = spec.get("soft", spec.get("hard", node)), spec.get("hard", spec.get("soft", node))
    return Ulimit(soft=max(-1, soft.integer("soft")), hard=max(-1, hard.integer("hard")))


def _pids(node: YamlNode) -> int:
    limit = node.integer("pids_limit")
    return min(limit, MAX_PIDS_LIMIT) if limit > 0 else MAX_PIDS_LIMIT


def _signal(node: YamlNode) -> str:
    return node.text("stop_signal").strip().upper()


def _stop_grace_period(node: YamlNode) -> float:
    return min(parse_duration_s(node.text("stop_grace_period"), node.where), MAX_STOP_GRACE_PERIOD_S)


def _drain_timeout(node: YamlNode) -> float:
    return parse_duration_s(node.text("x-iarnet-drain-timeout"), node.where)


def _memory(node: YamlNode) -> int:
    return parse_memory_bytes(node.text("A memory size"), node.where)


def _oom_score(node: YamlNode) -> int:
    return max(0, node.integer("oom_score_adj"))


def _tmpfs(node: YamlNode) -> dict[str, str]:
    return dict(parse_tmpfs(item) for item in _strings(node))


def _cap_drop(node: YamlNode) -> tuple[str, ...]:
    return tuple(name.upper().removeprefix("CAP_") for name in _strings(node))


def _network(node: YamlNode) -> str:
    return "none" if node.text("network_mode") == "none" else "app"


def _name(node: YamlNode) -> str | None:
    return node.text("A name").strip() or None


_OPTIONS: tuple[tuple[str, str, Callable[[YamlNode], Any]], ...] = (
    ("network_mode", "network", _network),
    ("hostname", "hostname", _name),
    ("domainname", "domain", _name),
    ("extra_hosts", "extra_hosts", _extra_hosts),
    ("dns", "dns", _strings),
    ("dns_search", "dns_search", _strings),
    ("dns_opt", "dns_options", _strings),
    ("init", "init", _flag),
    ("tty", "tty", _flag),
    ("stdin_open", "stdin", _flag),
    ("stop_signal", "stop_signal", _signal),
    ("stop_grace_period", "stop_grace_period_s", _stop_grace_period),
    ("x-iarnet-drain-timeout", "drain_timeout_s", _drain_timeout),
    ("read_only", "read_only", _flag),
    ("tmpfs", "tmpfs", _tmpfs),
    ("shm_size", "shm_bytes", _memory),
    ("pids_limit", "pids", _pids),
    ("ulimits", "ulimits", _ulimits),
    (
        "sysctls",
        "sysctls",
        lambda node: {n: value for n, value in _pairs(node).items() if _NAMESPACED_SYSCTL.match(n)},
    ),
    ("group_add", "groups", _strings),
    ("cap_drop", "cap_drop", _cap_drop),
    ("oom_score_adj", "oom_score", _oom_score),
    ("runtime", "runtime", _name),
    ("labels", "labels", lambda node: drop_reserved_labels(_pairs(node))),
)
