"""Principals, actions, resources and actors: the vocabulary of authorization."""

from typing import Literal, get_args

from iarnet.models.base import Value

Action = Literal[
    "analysis.run",
    "app.adopt",
    "app.configure",
    "app.create",
    "app.delete",
    "app.deploy",
    "app.exec",
    "app.operate",
    "app.read",
    "code.read",
    "code.write",
    "docs.read",
    "group.manage",
    "group.read",
    "lease.manage",
    "lease.read",
    "logs.read",
    "network.invite",
    "network.manage",
    "network.read",
    "node.impersonate",
    "node.read",
    "node.read_logs",
    "payload.decode",
    "payload.encode",
    "peer.manage",
    "peer.read",
    "placement.simulate",
    "provider.manage",
    "provider.read",
    "registry.manage",
    "registry.read",
    "run.read",
    "run.replay",
    "secret.list",
    "secret.write",
    "task.manage",
    "task.read",
    "task.run",
    "task.run_process",
    "traffic.read",
    "traffic.write",
    "volume.delete",
    "volume.read",
]
"""What a request does. `app.deploy` changes the code that runs; `app.operate` stops, starts or scales it.

`code.read` shows source code, which `app.read` does not. `code.write` saves edits; running them needs `app.deploy`.

`task.run_process` is needed in addition to `task.run` for a task that runs directly on a host. It is meant for
administrators.

`network.invite` creates join tokens, and an admin token hands out the key of the network's CA.

`node.impersonate` registers a provider that acts as the node itself, with the service account of its pod.

`node.read_logs` shows the node's own log, which mentions every application and task. It is meant for administrators.

`payload.encode` authenticates any workflow input, so it includes every action that a workflow performs.
"""

ResourceKind = Literal[
    "app",
    "deployment",
    "domain",
    "endpoint",
    "group",
    "lease",
    "node",
    "peer",
    "provider",
    "registry",
    "route",
    "run",
    "secret",
    "task",
]


class Resource(Value):
    """The object of an action. An empty name stands for all resources of the kind."""

    kind: ResourceKind
    name: str = ""


class Principal(Value):
    """The caller of a request, with the actions that it may perform on any resource."""

    name: str
    actions: frozenset[Action] = frozenset()


LOCAL_ADMINISTRATOR = Principal(name="local-admin", actions=frozenset(get_args(Action)))
"""Whoever presents the token in the data directory."""

ANONYMOUS = Principal(name="anonymous")
"""The caller of a public route or RPC."""

SYSTEM_ACTOR = "system"
"""The actor of whatever a node does by itself, such as healing, failover and recovery."""

TEMPORAL_ACTOR = "temporal-client"
"""The actor of a workflow or update that was sent directly to Temporal, for example with the Temporal CLI."""

UNKNOWN_ACTOR = "unknown"
"""The actor of records that were made before actors were recorded."""

ACTOR_MEMO_KEY = "actor"
"""The memo field in which a node names the actor of a run. Inputs have none, so a copied input can't carry one."""
