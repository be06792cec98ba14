"""The interface between the exchange of control records and the node around it."""

from collections.abc import Collection, Sequence
from typing import Protocol

from iarnet.models.control import ControlClaim
from iarnet.models.domains import Certificate, Domain
from iarnet.models.inference import ModelReplica
from iarnet.models.network import Peer
from iarnet.network.base import SealingCredentials


class ControlHost(Protocol):
    """The node's network, providers and workflows."""

    async def wait_for_network(self) -> None:
        """Wait until the network has started. A workflow that a restart resumes runs before that."""

    def get_credentials(self) -> SealingCredentials | None:
        """Return the node's credentials, or None while it is not a member."""

    def list_peers(self) -> Sequence[Peer]:
        """Return the other members."""

    def list_replicas(self) -> Sequence[ModelReplica]:
        """Return the replicas of the models that this node serves, or that members advertise."""

    def is_trusted_with_secrets(self, node_id: str, name: str) -> bool:
        """Return whether a member may receive this node's secrets."""

    def allows_remote_access(self) -> bool:
        """Return whether members may use this node's providers."""

    async def attach_providers(self, origin_id: str, node_id: str = "", provider_ids: Collection[str] = ()) -> None:
        """Attach the providers that have records of an origin's adopted applications, and those of one member."""

    async def run_adoption(self, claim: ControlClaim, project: str | None = None) -> None:
        """Run the workflow that adopts an application, and raise its error. See `AdoptRequest` for `project`."""

    async def scan_target(self, project: str, name: str) -> None:
        """Start listing the backups in a target."""

    async def request_healing(self, app: str) -> None:
        """Have an application's health watch restore its revision. A missing watch is ignored."""

    def validate_certificate(self, chain: str, key: str, host: str) -> Certificate:
        """Return the record of a PEM chain and its key. Raises `InvalidCertificate`."""

    async def watch_certificates(self, domains: Sequence[Domain]) -> None:
        """Start to renew the certificates of domains, or delete the keys of those that no longer exist."""

    async def release_app(self, claim: ControlClaim, *, is_origin: bool) -> None:
        """Stop managing an application that another node controls, and delete its records. Idempotent."""
