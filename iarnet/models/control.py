"""The control records of applications, and the state that an adopter needs (decision 0110)."""

import hashlib
from typing import Annotated, Literal

from pydantic import Field

from iarnet.models.app import App, Revision
from iarnet.models.app_configuration import AppConfiguration
from iarnet.models.app_traffic import AppMesh
from iarnet.models.backup_target import BackupTarget
from iarnet.models.base import AppName, ComponentName, Timestamp, Value, WorkflowRequest
from iarnet.models.domains import Domain
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.project import ProjectName
from iarnet.models.provider import ProviderState
from iarnet.models.source import SourceSnapshot
from iarnet.models.traffic import Endpoint, Service
from iarnet.models.volume import VolumeRecord

EXCHANGE_RECORD = "control.exchange"
LIST_RECORDS = "control.list"
ASK_WITNESS = "control.witness"

MAX_SEALED_CHARS = 2 * 1024 * 1024

MAX_UPLOAD_BYTES = 1024 * 1024
"""The largest compressed archive of uploaded code that a record carries."""

CredentialKind = Literal["git", "webhook", "backup-key", "access-key", "secret-key"]

_MAX_LISTED = 1024
_TERM_EPOCHS = 2**40
_NODE_EPOCHS = 2**24
_Name = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]{0,254}$")]


class Replacement(Value):
    """A forced change's statement that a component's older instances on a member, or on any, must not run again."""

    component: ComponentName
    epoch: int = Field(ge=0, le=2**53)
    node_id: _Name | None = None

    def covers(self, instance: Instance, node_id: str) -> bool:
        """Return whether an instance on a member is one of those that were replaced."""
        is_older = instance.component == self.component and instance.epoch < self.epoch
        return is_older and self.node_id in (None, node_id)


class ControlClaim(Value):
    """A node's statement that it controls an application.

    Attributes:
        origin_id: The node that first deployed the application. With `app`, it identifies the application.
        created_at: Tells apart the applications that an origin has had under one name.
        epoch: The epoch at which the controller adopted the application, or 0 if it never was adopted.
        version: Orders the claims of one controller.
        revision: The revision in the sealed state.
        state_digest: The SHA-256 digest of the sealed state.
        witness_ids: The witnesses of a highly available application. The admin nodes among them are its standbys.
        voter_ids: The nodes of which a majority records a forced replacement, and lets an owner restart a singleton.
        singletons: The components of `revision` that are singletons.
        replacements: The forced replacements whose old instances may still exist.
    """

    origin_id: _Name
    origin_name: _Name
    app: AppName
    created_at: Timestamp
    controller_id: _Name
    controller_name: _Name
    epoch: int = Field(default=0, ge=0, le=2**53)
    version: int = Field(default=0, ge=0, le=2**53)
    revision: int = Field(default=0, ge=0, le=2**31)
    is_deleted: bool = False
    state_digest: str = Field(default="", max_length=64)
    witness_ids: tuple[_Name, ...] = Field(default=(), max_length=16)
    voter_ids: tuple[_Name, ...] = Field(default=(), max_length=_MAX_LISTED)
    singletons: tuple[ComponentName, ...] = Field(default=(), max_length=_MAX_LISTED)
    replacements: tuple[Replacement, ...] = Field(default=(), max_length=_MAX_LISTED)

    @property
    def key(self) -> tuple[str, str]:
        """The application's identity in the network."""
        return self.origin_id, self.app

    @property
    def is_adopted(self) -> bool:
        """Whether the application exists, and control has moved at least once."""
        return self.epoch > 0 and not self.is_deleted

    def supersedes(self, other: "ControlClaim") -> bool:
        """Return whether this claim replaces another one for the same key.

        Controllers are ordered by (epoch, node ID). An origin cannot regain control by reusing the name.
        """
        if self.created_at != other.created_at:
            return self.created_at > other.created_at and not other.is_adopted
        return (self.epoch, self.controller_id, self.version) > (other.epoch, other.controller_id, other.version)


class ControlRecord(Value):
    """A claim that its controller has signed. The text fields are Base64.

    `sealed_state` is an `AppState` that only admin nodes can decrypt. It is omitted where the claim is enough.
    """

    claim: ControlClaim
    certificate: str = Field(max_length=8192)
    signature: str = Field(max_length=256)
    sealed_state: str = Field(default="", max_length=MAX_SEALED_CHARS, repr=False)

    def omit_state(self) -> "ControlRecord":
        """Return the record without its sealed state. The signature stays valid."""
        return self.model_copy(update={"sealed_state": ""})


class ControlEntry(Value):
    """An application's newest control record, and this node's part in it.

    Attributes:
        role: `controller` if this node signed the record, `yielded` if it was the controller before, else `owner`.
        is_origin: This node first deployed the application.
        holders: On the controller, the members that may have an earlier record.
        aliases: On an adopter, its IDs of the providers by the names that earlier controllers used.
        missing_secrets: On an adopter, the secrets that were not recovered.
        notes: On an adopter, what else was not recovered.
        trusted_nodes: On an adopter, the IDs of the members that earlier controllers trusted with secrets.
        environment_of: On an adopter, the application of which it was an environment or a preview.
        bound_apps: On the adopter of a resource, the applications to which it was bound.
        pending_import: On an adopter that has yet to write the configuration, whether it trusts its author.
        standbys: On the controller, why each running standby could not adopt the application; empty if it could.
        standby_models: On the controller, the bound models that each running standby could not call without it.
    """

    record: ControlRecord
    role: Literal["owner", "controller", "yielded"] = "owner"
    is_origin: bool = False
    holders: tuple[str, ...] = ()
    aliases: dict[str, str] = {}
    missing_secrets: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    trusted_nodes: tuple[str, ...] = ()
    environment_of: str = ""
    bound_apps: tuple[str, ...] = ()
    pending_import: Literal["trusted", "untrusted"] | None = None
    standbys: dict[str, str] = {}
    standby_models: dict[str, tuple[str, ...]] = {}

    @property
    def claim(self) -> ControlClaim:
        """The record's claim."""
        return self.record.claim

    @property
    def is_adopted_here(self) -> bool:
        """Whether this node has adopted the application and still controls it."""
        return self.role == "controller" and self.claim.is_adopted

    @property
    def is_adopted_from_here(self) -> bool:
        """Whether another node has adopted an application that this node deployed or controlled."""
        return self.claim.is_adopted and (self.role == "yielded" or (self.role == "owner" and self.is_origin))


class ExchangeResponse(Value):
    """A member's answer to a record: a newer one if it has any, and its providers with leases of the application."""

    newer: ControlRecord | None = None
    provider_ids: tuple[str, ...] = Field(default=(), max_length=64)


class WitnessQuery(Value):
    """A question about an application and its controller. With `checks_standby`, the controller asks a standby."""

    origin_id: _Name
    app: AppName
    controller_id: _Name
    checks_standby: bool = False


class WitnessReply(Value):
    """A member's view of an application's control.

    Attributes:
        sees_controller: Gossip lists the node in the question as running.
        adoption: The newest record, without its state, if the application was ever adopted.
        refusal: With `checks_standby`, why the member would not adopt the application; empty if it would.
        unavailable_models: With `checks_standby`, the bound models that it could not call without the controller.
        replacements: Those in the member's newest record.
    """

    sees_controller: bool
    adoption: ControlRecord | None = None
    refusal: str = Field(default="", max_length=2000)
    unavailable_models: tuple[str, ...] = Field(default=(), max_length=_MAX_LISTED)
    replacements: tuple[Replacement, ...] = Field(default=(), max_length=_MAX_LISTED)


class RecordQuery(Value):
    """Selects the records of one application with their states, or all records without them."""

    app: AppName | None = None
    origin_id: _Name | None = None


class RecordList(Value):
    """A member's records."""

    records: tuple[ControlRecord, ...] = ()


class RecordedProvider(Value):
    """A provider as the controller last saw it, and its ID `provider_id` on the member that owns it."""

    node_id: _Name
    node_name: str
    provider_id: str = Field(pattern=r"^[a-z0-9][a-z0-9-]{0,62}$")
    state: ProviderState


class RecordedInstance(Value):
    """An instance and its spec."""

    spec: InstanceSpec
    instance: Instance


class RecordedPort(Value):
    """A host port claim. `key` is `{component}/{port}/{transport}`."""

    provider_id: str
    key: str
    port: int = Field(ge=1, le=65535)
    transport: Literal["tcp", "udp"]


class RecordedSecret(Value):
    """A secret with its version, which is part of the hashes of the instances that use it."""

    value: str = Field(repr=False)
    version: str = Field(pattern=r"^[0-9a-f]{24}$")


class RecordedCredential(Value):
    """A secret that only a node uses, and the destinations of a Git credential."""

    value: str = Field(repr=False)
    urls: tuple[str, ...] = ()


class RecordedResource(Value):
    """A bound resource. One that IARNet runs has a record of its own, with the origin `origin_id`."""

    resource: ManagedResource
    origin_id: _Name


class RecordedCertificate(Value):
    """A domain's chain and private key in PEM format, the ID of the node that got them, and why renewal fails."""

    chain: str
    key: str = Field(repr=False)
    obtained_by: _Name
    problem: str = ""


class AppState(Value):
    """The part of a controller's store that describes one application. Provider IDs are the controller's.

    Attributes:
        undeployed_edit: The last commit that was saved on the controller, if it is not among `sources`.
        aliases: Further names of providers in placement constraints.
        entry_providers: The provider whose host is each published component's address.
        secrets: By name; null for those that cannot be recovered.
        credentials: Empty unless the controller is an admin node, or trusts all of them with secrets.
        certificates: By host, under the same condition.
        trusted_nodes: The IDs of the members that may have the application's secrets.
        resource: The resource that runs as this application.
        bound_apps: The applications to which that resource is bound.
        backup_target: The target of the backup schedule, unless that is `local`.
        has_local_backups: Some backups are in a directory of the controller's machine.
        environment_of: The application of which this is an environment or a preview.
        upload: The archive of uploaded code, compressed with zlib and in Base64, unless it is too large.
    """

    app: App
    revision: Revision
    configuration: AppConfiguration
    sources: tuple[SourceSnapshot, ...] = ()
    undeployed_edit: str = Field(default="", pattern=r"^[0-9a-f]{0,64}$")
    providers: tuple[RecordedProvider, ...] = ()
    aliases: dict[str, str] = {}
    instances: tuple[RecordedInstance, ...] = ()
    volumes: tuple[VolumeRecord, ...] = ()
    ports: tuple[RecordedPort, ...] = ()
    services: tuple[Service, ...] = ()
    endpoints: tuple[Endpoint, ...] = ()
    mesh: AppMesh | None = None
    entry_providers: dict[str, str] = {}
    default_domains: tuple[Domain, ...] = ()
    certificates: dict[str, RecordedCertificate] = {}
    secrets: dict[str, RecordedSecret | None] = {}
    credentials: dict[CredentialKind, RecordedCredential] = {}
    trusted_nodes: tuple[_Name, ...] = ()
    resource: ManagedResource | None = None
    bound_resources: tuple[RecordedResource, ...] = ()
    bound_apps: tuple[AppName, ...] = ()
    backup_target: BackupTarget | None = None
    has_local_backups: bool = False
    environment_of: AppName | Literal[""] = ""
    upload: str = Field(default="", repr=False)


class AdoptRequest(WorkflowRequest):
    """Input of `AdoptApp`. `node` adopts. `origin`, a name or ID, selects among applications with the same name.

    The application joins the project that has its name, or else `project`. Without one, it joins the recorded
    project if this node trusts the previous controller, and otherwise the default project.
    """

    app: AppName
    node: str
    origin: str = ""
    project: ProjectName | None = None


class AdoptInput(Value):
    """Input of the activity that adopts an application."""

    request: AdoptRequest
    actor: str


class AdoptResult(Value):
    """Result of `AdoptApp`. `notes` describe what was not recovered besides `missing_secrets`."""

    app: AppName
    origin: str = Field(examples=["rack"])
    revision: int
    source: str = Field(examples=["https://github.com/example/shop"])
    missing_secrets: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()


class AdoptableApp(Value):
    """An application of another controller.

    Attributes:
        is_adoptable: The controller is lost.
        refusal: Why this node would refuse to adopt it, with the next step; empty if it would not.
        notes: What an adoption would not carry over.
    """

    app: AppName
    origin: str = Field(examples=["rack"])
    origin_id: str
    controller: str = Field(examples=["rack"])
    revision: int
    is_adoptable: bool
    refusal: str = ""
    notes: tuple[str, ...] = ()


def derive_adoption_epoch(newest: int, node_id: str) -> int:
    """Return the epoch at which a node adopts an application whose newest known epoch is `newest`.

    It is far above every epoch that the previous controller can still reach. Nodes that adopt at the same time get
    separate ranges, so the changes of the loser do not fence out the winner.
    """
    rank = int.from_bytes(hashlib.sha256(node_id.encode()).digest()[:2])
    return (newest // _TERM_EPOCHS + 1) * _TERM_EPOCHS + rank * _NODE_EPOCHS
