"""Dependencies between components."""

from typing import Literal

from pydantic import Field

from iarnet.models.base import ComponentName, Value

DependencyCondition = Literal["started", "healthy", "completed"]
EdgeType = Literal["http", "grpc", "websocket", "tcp", "udp", "database", "cache", "queue", "volume", "order"]


class Edge(Value):
    """A dependency: `from` starts once `to` meets `condition`.

    `env` is the environment variable that `from` reads to locate `to`, if the analysis found one.
    """

    from_: ComponentName = Field(alias="from")
    to: ComponentName
    type: EdgeType = "tcp"
    condition: DependencyCondition = "healthy"
    env: str | None = None
