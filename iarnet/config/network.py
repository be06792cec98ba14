"""Settings of a node's membership in a network."""

from typing import Annotated

from pydantic import AfterValidator, Field, SecretStr

from iarnet.config.sections import ListenAddressOrNone, SocketAddress, parse_address
from iarnet.models.base import Value
from iarnet.models.membership import NodeReference


def parse_advertised_address(text: str) -> SocketAddress:
    """Parse `host` or `host:port`. The port is 0 in the first form.

    Raises:
        ValueError: The address is malformed, or names no particular host.
    """
    problem = "must be a host with an optional port, such as 10.0.0.2, node2.example.com:50051 or [fd00::2]"
    has_port = ":" in text.rpartition("]")[2]
    try:
        address = parse_address(text if has_port else f"{text}:0")
    except ValueError:
        raise ValueError(problem) from None
    if address.host in ("", "0.0.0.0", "::") or (has_port and not address.port):
        raise ValueError(problem)
    return address


def _validate_optional_address(text: str) -> str:
    if text:
        parse_advertised_address(text)
    return text


_AdvertisedAddress = Annotated[str, AfterValidator(_validate_optional_address)]


class NetworkSettings(Value):
    """Membership, addresses and access lists."""

    join_token: Annotated[SecretStr | None, AfterValidator(lambda token: token or None)] = Field(
        default=None, description="token with which the node joins a network by itself at startup"
    )
    advertise_addr: _AdvertisedAddress = Field(
        default="",
        description="`host` or `host:port` at which other nodes reach `peer_listen_addr`; empty detects it, and "
        "`none` makes a node that only dials out",
    )
    join_listen_addr: ListenAddressOrNone = Field(
        default=":50052",
        description="listen address at which an admin node issues certificates; without a host, that of "
        "`peer_listen_addr` or else all interfaces; `none` disables it",
    )
    join_advertise_addr: _AdvertisedAddress = Field(
        default="",
        description="`host` or `host:port` at which other nodes reach `network.join_listen_addr`; empty uses the "
        "host of the advertised peer address",
    )
    certificate_lifetime_s: int = Field(
        default=30 * 86400,
        ge=4,
        le=3650 * 86400,
        description="lifetime in seconds of the certificates that this admin node issues; nodes renew at half of it",
    )
    allow_remote_access: bool = Field(
        default=True,
        description="offer this node's providers to other nodes, and its applications' status to admin nodes",
    )
    allow: tuple[NodeReference, ...] = Field(
        default=(), description="names or IDs of the only members that this node connects with; empty allows all"
    )
    deny: tuple[NodeReference, ...] = Field(
        default=(), description="names or IDs of members that this node refuses, even if they are allowed"
    )
    trust: tuple[NodeReference, ...] = Field(
        default=(),
        description="names or IDs of the members that may receive prompts and the secrets of this node's "
        "applications; admin nodes among them may also change these applications",
    )
