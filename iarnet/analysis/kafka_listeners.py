"""Kafka's advertised listeners.

Development setups advertise `localhost`, which clients in other containers cannot reach.
"""

import re

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles

_ADVERTISED_LISTENER_ENV = (
    "KAFKA_ADVERTISED_LISTENERS",
    "KAFKA_CFG_ADVERTISED_LISTENERS",
    "KAFKA_ADVERTISED_HOST_NAME",
)
_LISTENER = re.compile(r"(?:^|//|,)([\w.-]+)?(?::(\d{2,5}))?(?=,|$)")
_LOCAL_HOST = re.compile(r"(?<![\w.-])(?:localhost|127\.0\.0\.1|0\.0\.0\.0|host\.docker\.internal)(?![\w.-])")


def rewrite_kafka_listeners(_files: RepoFiles, app: AppDraft) -> None:
    """Replace `localhost` with the component name in brokers that advertise no other host."""
    for draft in app.drafts:
        for name in _ADVERTISED_LISTENER_ENV if draft.service and draft.service.key == "kafka" else ():
            listeners = draft.env_value(name)
            if listeners and not _non_local_ports(listeners):
                draft.env[name] = draft.env[name].model_copy(update={"value": _LOCAL_HOST.sub(draft.name, listeners)})


def find_advertised_kafka_port(draft: ComponentDraft) -> int | None:
    """Return the port of the first advertised listener whose host is not local, if any."""
    port_lists = (_non_local_ports(draft.env_value(name) or "") for name in _ADVERTISED_LISTENER_ENV)
    return next((ports[0] for ports in port_lists if ports), None)


def _non_local_ports(listeners: str) -> list[int]:
    return [
        int(port) for host, port in _LISTENER.findall(listeners) if host and port and not _LOCAL_HOST.fullmatch(host)
    ]
