"""Reading an application's state from its controller's store, and translating it for an adopter."""

import asyncio
import zlib
from base64 import b64encode
from collections.abc import Iterable, Mapping
from contextlib import suppress
from tempfile import TemporaryFile
from typing import IO, TypeVar

from iarnet.data.configuration.reader import read_configuration
from iarnet.errors import Forbidden, IarnetError, InvalidConfig, NotFound
from iarnet.models.app import App, Revision
from iarnet.models.app_traffic import AppMesh
from iarnet.models.backup_target import LOCAL_TARGET, BackupTarget
from iarnet.models.control import (
    MAX_UPLOAD_BYTES,
    AppState,
    ControlEntry,
    CredentialKind,
    RecordedCredential,
    RecordedInstance,
    RecordedPort,
    RecordedProvider,
    RecordedResource,
    RecordedSecret,
)
from iarnet.models.instance import Instance
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.network import Member
from iarnet.models.provider import ProviderState
from iarnet.models.sharing import split_remote_id
from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.models.traffic import Endpoint, Service
from iarnet.models.tunnels import Participant
from iarnet.models.volume import VolumeRecord
from iarnet.secrets.base import (
    SecretStore,
    app_secret_prefix,
    credential_secret_name,
    qualify_secret_name,
    webhook_secret_name,
)
from iarnet.secrets.credentials import is_mountable, read_credential
from iarnet.sources.base import CommitArchiving
from iarnet.store.base import Store
from iarnet.traffic.firewall.client_providers import list_unadopted_clients
from iarnet.traffic.published_ports import load_entry_providers

_Located = TypeVar("_Located", Instance, VolumeRecord, RecordedPort, Service, Endpoint, Participant)

# The results of checks change often, and the adopting node makes its own.
_UNCHECKED = {"health": None, "replication": None}


async def read_app_state(
    store: Store,
    secrets: SecretStore,
    app: App,
    *,
    member: Member,
    names: Mapping[str, str],
    entry: ControlEntry | None = None,
) -> AppState | None:
    """Return the state of an application, or None if it has no revision.

    It lacks the credentials, the trusted nodes and the uploaded code.

    Args:
        member: This node.
        names: The names of members by ID.
        entry: This node's entry of the application, if it has one.
    """
    aliases = entry.aliases if entry else {}
    newest = next(iter(await store.revisions.list(app.name, limit=1)), None)
    # An adopter knows nothing of a rollout, and must not promote it by restoring the new revision.
    rollout = await store.rollouts.get_open(app.name)
    if rollout and (serving := await store.revisions.get(app.name, rollout.serving_revision)):
        app = app.model_copy(update={"revision": serving.number, "commit": serving.commit})
    if (revision := await store.revisions.get(app.name, app.revision) or newest) is None:
        return None
    instances = [
        RecordedInstance(spec=spec, instance=instance)
        for instance in await store.instances.list(app=app.name)
        if (spec := await store.instances.get_spec(instance.name))
    ]
    claims = await store.ledger.list_app_ports(app.name)
    ports = [RecordedPort(provider_id=id, key=key, port=n, transport=t) for (id, key), (n, t) in claims.items()]
    volumes, services = await store.volumes.list(app.name), await store.traffic.list_services(app.name)
    constraints = (c.placement.providers for c in revision.components if c.placement)
    ids = {*(each.instance.provider_id for each in instances), *(each.provider_id for each in volumes)}
    ids |= {each.provider_id for each in services}
    ids |= {aliases.get(name, name) for providers in constraints for name in providers}
    trees = {revision.get_tree(component.name) for component in revision.components} - {"", revision.tree}
    sources = [await store.revisions.get_source(app.name, revision.commit)]
    sources += [await store.revisions.find_source_by_tree(app.name, tree) for tree in sorted(trees)]
    edit = await store.revisions.get_edit_head(app.name)
    states = await store.providers.list_states()
    configuration, resource = await read_configuration(store, app.name), await store.resources.find(app.name)
    bound = [await _record_resource(store, name, member) for name in configuration.bound_resources]
    passwords = (name for each in bound for name in list_password_secrets(each.resource))
    targets = {each.name: each for each in await store.backup_policies.list_targets(frozenset({app.project}))}
    schedule, link = configuration.backup_schedule, await store.environments.find(app.name)
    target = targets.get(schedule.target) if schedule else None
    local = {LOCAL_TARGET, *(name for name, each in targets.items() if each.kind == "directory")}
    clients = [each.app for each in await store.resource_bindings.list_bindings(resource=app.name)]
    return AppState(
        app=app,
        revision=revision,
        configuration=configuration,
        sources=tuple(filter(None, sources)),
        undeployed_edit=edit.commit if edit and edit not in sources else "",
        providers=tuple(_record_provider(state, member, names) for state in states if state.info.id in ids),
        aliases=dict(aliases),
        instances=tuple(instances),
        volumes=tuple(volumes),
        ports=tuple(ports),
        services=tuple(services),
        endpoints=tuple(await store.traffic.list_endpoints(app.name)),
        mesh=(await store.traffic.list_meshes(app.name)).get(app.name),
        entry_providers=await load_entry_providers(store, app.name, services),
        default_domains=tuple(each for each in await store.domains.list(app.name) if each.is_default),
        secrets=await _read_secrets(secrets, app.name, {*list_secret_names(app, revision), *passwords}),
        resource=resource and resource.model_copy(update={**_UNCHECKED, "preview": None, "configured_by": ""}),
        bound_resources=tuple(bound),
        bound_apps=tuple(sorted({*clients, *await list_unadopted_clients(store, app.name)})),
        backup_target=target and target.model_copy(update={"node_schedule": None}),
        has_local_backups=any(each.target in local for each in await store.backups.list_backups(app=app.name)),
        environment_of=link.base if link else entry.environment_of if entry else "",
    )


async def read_credentials(secrets: SecretStore, state: AppState) -> dict[CredentialKind, RecordedCredential]:
    """Return the credentials that fetch an application's source, sign its webhooks and open its backup target."""
    found: dict[CredentialKind, RecordedCredential] = {}
    git, target = state.app.git, state.backup_target
    if git.credential:
        with suppress(NotFound, InvalidConfig, Forbidden):
            value, scope = await read_credential(secrets, credential_secret_name(git.credential), "git", git.url)
            found["git"] = RecordedCredential(value=value, urls=scope.urls)
    names = map_target_secrets(target) if target and target.kind == "s3" else {}
    if state.configuration.push:
        names["webhook"] = webhook_secret_name(state.app.name)
    for kind, name in names.items():
        with suppress(NotFound, InvalidConfig):
            found[kind] = RecordedCredential(value=await secrets.get(name))
    return found


async def pack_upload(sources: CommitArchiving, source: SourceSnapshot) -> str:
    """Return the value of `AppState.upload` for a commit. It is empty if the code is too large or unreadable."""
    with TemporaryFile() as file, suppress(IarnetError):
        await sources.export_commit(source, file)
        return await asyncio.to_thread(_compress_upload, file)
    return ""


def find_upload(state: AppState) -> SourceSnapshot | None:
    """Return the running commit if it was uploaded, or is an edit of an upload."""
    return next((each for each in state.sources if each.commit == state.revision.commit and each.git.is_upload), None)


def map_target_secrets(target: BackupTarget) -> dict[CredentialKind, str]:
    """Return the stored names of the credentials of an S3 target."""
    keys: dict[CredentialKind, str] = {"access-key": target.access_key_secret, "secret-key": target.secret_key_secret}
    return {"backup-key": target.key_secret, **keys}


def name_adopted_credential(project: str, app: str, kind: str) -> str:
    """Return the name under which an adopter stores a credential. The recorded name could be one of its own."""
    return qualify_secret_name(project, f"credentials/adopted/{app}/{kind}")


def list_password_secrets(resource: ManagedResource) -> list[str]:
    """Return the secrets with the password in a resource's URL."""
    return [name for name in (resource.password_secret, resource.url_password_secret) if name]


def list_secret_names(app: App, revision: Revision) -> set[str]:
    """Return the secrets that an application's revision and overrides refer to by name."""
    names = {name for component in revision.components for name in component.secret_names}
    return names | {*app.settings.secrets.values(), *revision.settings.secrets.values()}


def list_missing_git_credentials(state: AppState) -> set[str]:
    """Return the secrets with which an application's source is fetched, unless they are recorded."""
    sources = (state.app.git, *(source.git for source in state.sources))
    names = {credential_secret_name(git.credential) for git in sources if git.credential}
    return set() if "git" in state.credentials else names


def list_bound_models(state: AppState) -> list[str]:
    """Return the models in an application's configuration."""
    return [each.model for each in state.configuration.bindings if each.model]


def omit_model_bindings(state: AppState) -> AppState:
    """Return a state whose configuration binds no model. The keys that its instances have are then invalid."""
    kept = tuple(each for each in state.configuration.bindings if not each.model)
    return state.model_copy(update={"configuration": state.configuration.model_copy(update={"bindings": kept})})


def translate_state(
    state: AppState, providers: Mapping[str, ProviderState], *, owner: str, epoch: int, project: str
) -> AppState:
    """Return a state as its adopter stores it.

    Args:
        providers: The adopter's provider for each ID in the state. Whatever is on another provider is dropped.
        owner: The adopter's owner label.
        epoch: The epoch of the adoption.
        project: The project that the application joins.
    """
    ids = {id: provider.info.id for id, provider in providers.items()}

    def move(items: Iterable[_Located]) -> tuple[_Located, ...]:
        return tuple(x.model_copy(update={"provider_id": ids[x.provider_id]}) for x in items if x.provider_id in ids)

    def rename_credential(git: GitSource) -> GitSource:
        is_recorded = git.credential and "git" in state.credentials
        name = name_adopted_credential(project, state.app.name, "git") if is_recorded else None
        return git.model_copy(update={"credential": name})

    mesh = None
    if state.mesh:
        tunnels = state.mesh.tunnels.model_copy(update={"participants": move(state.mesh.tunnels.participants)})
        lost = (each.info.id for each in providers.values() if each.status == "unreachable")
        mesh = AppMesh(tunnels=tunnels, lost=tuple(sorted(id for id in lost if tunnels.find(id))))
    changes = {
        "app": state.app.model_copy(update={"epoch": epoch, "git": rename_credential(state.app.git)}),
        "sources": tuple(each.model_copy(update={"git": rename_credential(each.git)}) for each in state.sources),
        "providers": tuple(p.model_copy(update={"state": providers[p.state.info.id]}) for p in state.providers),
        "aliases": ids | {name: ids[id] for name, id in state.aliases.items() if id in ids},
        "instances": tuple(
            RecordedInstance(spec=each.spec.model_copy(update={"owner": owner}), instance=instance)
            for each in state.instances
            for instance in move([each.instance])
        ),
        "volumes": move(state.volumes),
        "ports": move(state.ports),
        "services": move(state.services),
        "endpoints": move(endpoint for endpoint in state.endpoints if endpoint.revision is not None),
        "mesh": mesh,
        "entry_providers": {name: ids[id] for name, id in state.entry_providers.items() if id in ids},
    }
    return state.model_copy(update=changes)


def _record_provider(state: ProviderState, member: Member, names: Mapping[str, str]) -> RecordedProvider:
    node_id = state.info.node_id or member.id
    return RecordedProvider(
        node_id=node_id,
        node_name=member.name if node_id == member.id else names.get(node_id, state.info.id),
        provider_id=split_remote_id(state.info.remote_id)[0] or state.info.id,
        state=state,
    )


async def _record_resource(store: Store, name: str, member: Member) -> RecordedResource:
    adoption = next((each.claim for each in await store.controls.list(name) if each.is_adopted_here), None)
    resource = (await store.resources.get(name)).model_copy(update=_UNCHECKED)
    return RecordedResource(resource=resource, origin_id=adoption.origin_id if adoption else member.id)


async def _read_secrets(secrets: SecretStore, app: str, names: Iterable[str]) -> dict[str, RecordedSecret | None]:
    found: dict[str, RecordedSecret | None] = {}
    for name in sorted({*await secrets.names(app_secret_prefix(app)), *names}):
        found[name] = None
        with suppress(NotFound, InvalidConfig):
            if (version := await secrets.get_version(name)) and await is_mountable(secrets, name):
                found[name] = RecordedSecret(value=await secrets.get(name), version=version)
    return found


def _compress_upload(file: IO[bytes]) -> str:
    file.seek(0)
    compressor, data = zlib.compressobj(), b""
    while len(data) <= MAX_UPLOAD_BYTES and (chunk := file.read(MAX_UPLOAD_BYTES)):
        data += compressor.compress(chunk)
    data += compressor.flush()
    return b64encode(data).decode() if len(data) <= MAX_UPLOAD_BYTES else ""
