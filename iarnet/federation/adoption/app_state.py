"""Reading an application's state from its controller's store, and translating it for an adopter."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import TypeVar

from iarnet.errors import InvalidConfig, NotFound
from iarnet.models.app import App, Revision
from iarnet.models.app_traffic import AppMesh
from iarnet.models.control import (
    AppState,
    RecordedInstance,
    RecordedPort,
    RecordedProvider,
    RecordedSecret,
)
from iarnet.models.instance import Instance
from iarnet.models.network import Member
from iarnet.models.provider import ProviderState
from iarnet.models.sharing import split_remote_id
from iarnet.models.source import GitSource
from iarnet.models.traffic import Endpoint, Service
from iarnet.models.tunnels import Participant
from iarnet.models.volume import VolumeRecord
from iarnet.secrets.base import SecretStore, app_secret_prefix, credential_secret_name
from iarnet.secrets.credentials import is_mountable
from iarnet.store.base import Store
from iarnet.traffic.published_ports import load_entry_providers

_Located = TypeVar("_Located", Instance, VolumeRecord, RecordedPort, Service, Endpoint, Participant)


async def read_app_state(
    store: Store,
    secrets: SecretStore,
    app: App,
    *,
    member: Member,
    names: Mapping[str, str],
    aliases: Mapping[str, str],
) -> AppState | None:
    """Return the state of an application, or None if it has no revision.

    Args:
        member: This node.
        names: The names of members by ID.
        aliases: The provider names that earlier controllers used.
    """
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
    return AppState(
        app=app,
        revision=revision,
        sources=tuple(filter(None, sources)),
        undeployed_edit=edit.commit if edit and edit not in sources else "",
        providers=tuple(_record_provider(state, member, names) for state in states if state.info.id in ids),
        aliases=dict(aliases),
        instances=tuple(instances),
        volumes=tuple(volumes),
        ports=tuple(ports),
        services=tuple(services),
        endpoints=tuple(await store.traffic.list_endpoints(app.name)),
        routes=tuple(await store.traffic.list_routes(app.name)),
        firewall_rules=tuple(await store.firewall.list_rules(app.name)),
        mesh=(await store.traffic.list_meshes(app.name)).get(app.name),
        entry_providers=await load_entry_providers(store, app.name, services),
        domains=tuple(domain.host for domain in await store.domains.list(app.name)),
        secrets=await _read_secrets(secrets, app, revision),
    )


def list_secret_names(app: App, revision: Revision) -> set[str]:
    """Return the secrets that an application's revision and overrides refer to by name."""
    names = {name for component in revision.components for name in component.secret_names}
    return names | {*app.settings.secrets.values(), *revision.settings.secrets.values()}


def list_git_credentials(state: AppState) -> set[str]:
    """Return the secrets with which an application's source is fetched. They are never recorded."""
    sources = (state.app.git, *(source.git for source in state.sources))
    return {credential_secret_name(git.credential) for git in sources if git.credential}


def translate_state(state: AppState, providers: Mapping[str, ProviderState], *, owner: str, epoch: int) -> AppState:
    """Return a state as its adopter stores it.

    The Git credential is dropped, because the adopter's own secret of that name is not meant for this repository.

    Args:
        providers: The adopter's provider for each ID in the state. Whatever is on another provider is dropped.
        owner: The adopter's owner label.
        epoch: The epoch of the adoption.
    """
    ids = {id: provider.info.id for id, provider in providers.items()}

    def move(items: Iterable[_Located]) -> tuple[_Located, ...]:
        return tuple(x.model_copy(update={"provider_id": ids[x.provider_id]}) for x in items if x.provider_id in ids)

    mesh = None
    if state.mesh:
        tunnels = state.mesh.tunnels.model_copy(update={"participants": move(state.mesh.tunnels.participants)})
        lost = (each.info.id for each in providers.values() if each.status == "unreachable")
        mesh = AppMesh(tunnels=tunnels, lost=tuple(sorted(id for id in lost if tunnels.find(id))))
    changes = {
        "app": state.app.model_copy(update={"epoch": epoch, "git": _drop_credential(state.app.git)}),
        "sources": tuple(each.model_copy(update={"git": _drop_credential(each.git)}) for each in state.sources),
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
        # The adopter's own application of the source's name must not inherit the access.
        "firewall_rules": tuple(rule for rule in state.firewall_rules if not rule.source_app),
        "domains": (),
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


async def _read_secrets(secrets: SecretStore, app: App, revision: Revision) -> dict[str, RecordedSecret | None]:
    found: dict[str, RecordedSecret | None] = {}
    for name in sorted({*await secrets.names(app_secret_prefix(app.name)), *list_secret_names(app, revision)}):
        found[name] = None
        with suppress(NotFound, InvalidConfig):
            if (version := await secrets.get_version(name)) and await is_mountable(secrets, name):
                found[name] = RecordedSecret(value=await secrets.get(name), version=version)
    return found


def _drop_credential(git: GitSource) -> GitSource:
    return git.model_copy(update={"credential": None})
