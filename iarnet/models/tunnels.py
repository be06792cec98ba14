"""Tunnels between gateways: how to reach and recognize a gateway, and which gateways take part in an app."""

from ipaddress import ip_address
from typing import Self

from pydantic import Field, field_validator, model_validator

from iarnet.models.base import Value
from iarnet.runtime.ssrf_guard import describe_forbidden

MAX_TUNNEL_ADDRESSES = 8
MAX_PARTICIPANTS = 256


class TunnelAddress(Value):
    """An IP address and TCP port that lead to a gateway's tunnel listener, directly or through a relay."""

    ip: str
    port: int = Field(ge=1, le=65535)

    @field_validator("ip")
    @classmethod
    def _normalize_ip(cls, text: str) -> str:
        address = ip_address(text)
        if describe_forbidden(address) or "%" in text:
            raise ValueError("must be a unicast address that is not link-local or that of cloud metadata")
        return str(address)


class TunnelGateway(Value):
    """A gateway's description of itself. It contains no secret.

    `key_hash` is the SHA-256 digest of the gateway's public key (SubjectPublicKeyInfo), in hexadecimal. `addresses`
    are tried in order; without any, the gateway can only dial out. Both can change, so controllers ask again.
    """

    key_hash: str = Field(pattern=r"^[0-9a-f]{64}$")
    addresses: tuple[TunnelAddress, ...] = Field(default=(), max_length=MAX_TUNNEL_ADDRESSES)


class Participant(Value):
    """A provider on which an app is served, and its gateway.

    `provider_id` is the ID that the app's services and endpoints carry on the gateway that is being configured.
    `node_id` is the member that controls the gateway, or empty outside a network.
    """

    provider_id: str = Field(max_length=200)
    gateway: TunnelGateway
    node_id: str = Field(default="", max_length=200)


class AppTunnels(Value):
    """The gateways that may reach an app's endpoints, including the one that is being configured.

    `id` is the app's global identity, such as `{origin node ID}/{app}`, and is the same on all participants. An owner
    must derive it from the authenticated caller: a borrower that could choose it could claim another app's traffic.
    With `fails_fast`, a silent gateway is given up sooner (decision 0301).
    """

    id: str = Field(min_length=1, max_length=300)
    participants: tuple[Participant, ...] = Field(max_length=MAX_PARTICIPANTS)
    fails_fast: bool = False

    @model_validator(mode="after")
    def _require_distinct_providers(self) -> Self:
        if len({participant.provider_id for participant in self.participants}) < len(self.participants):
            raise ValueError("a provider is listed more than once")
        return self

    def find(self, provider_id: str) -> Participant | None:
        """Return a provider's participant, if it takes part."""
        return next((each for each in self.participants if each.provider_id == provider_id), None)
