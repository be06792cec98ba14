"""The options and state that a claim's row in the queue holds in addition to a task's."""

from typing import Annotated, Literal, Self

from pydantic import Field, model_validator

from iarnet.models.base import STRICT_NUMBER, Timestamp, Value

_MAX_DURATION_S = 3650 * 86400

ClaimEnding = Literal["Expired", "Reclaimed"]


class ClaimPort(Value):
    """A TCP port of the container that the claim's own node forwards, wherever the container runs.

    Attributes:
        host_port: The port on the node. Null allocates one, which the claim then keeps.
        host_ip: `0.0.0.0` listens on `docker.publish_address`. Nothing authenticates those who connect.
    """

    port: Annotated[int, Field(ge=1, le=65535, examples=[8888]), STRICT_NUMBER]
    host_port: Annotated[int, Field(ge=1024, le=65535), STRICT_NUMBER] | None = None
    host_ip: Literal["127.0.0.1", "0.0.0.0"] = "127.0.0.1"


class ClaimOptions(Value):
    """How a claim is reached and when it is stopped.

    Attributes:
        ttl_s: The claim is stopped this long after its creation or its last start. Null means never.
        idle_timeout_s: The claim is stopped once it was measured as idle for this long. Null means never.
    """

    ports: tuple[ClaimPort, ...] = Field(default=(), max_length=16)
    ttl_s: Annotated[float, Field(ge=1, le=_MAX_DURATION_S), STRICT_NUMBER] | None = None
    idle_timeout_s: Annotated[float, Field(ge=10, le=_MAX_DURATION_S), STRICT_NUMBER] | None = None

    @model_validator(mode="after")
    def _require_distinct_host_ports(self) -> Self:
        fixed = [each.host_port for each in self.ports if each.host_port]
        if len(set(fixed)) < len(fixed):
            raise ValueError("a host port can be used only once; omit host_port to have one allocated")
        return self


class ClaimEndpoint(Value):
    """Where `node` listens for the container's `port`. With `problem`, it cannot at the moment, and keeps trying."""

    port: int
    node: str
    host_ip: str = Field(examples=["127.0.0.1"])
    host_port: int
    problem: str = ""


class ClaimState(Value):
    """The stored state of a claim.

    Attributes:
        endpoints: One for each of `options.ports`, once a node has opened them.
        started_at: When it was last started after a stop. Null if it never was.
        first_attempt: The number of its first container since then.
        crashes: How many containers in a row have ended by themselves soon after their start.
        restart_at: The next container does not start earlier.
        idle_s: The measured time since the container was last active.
        measured_at: The time of the last measurement that `idle_s` includes.
        used_at: When a session or a forwarded connection last had traffic. Stored only with an idle timeout.
        ending: Why the node has stopped the claim. Null if it has not, or if a user has.
    """

    options: ClaimOptions = ClaimOptions()
    endpoints: tuple[ClaimEndpoint, ...] = ()
    started_at: Timestamp | None = None
    first_attempt: int = 1
    crashes: int = 0
    restart_at: Timestamp | None = None
    idle_s: float = 0.0
    measured_at: Timestamp | None = None
    used_at: Timestamp | None = None
    ending: ClaimEnding | None = None
