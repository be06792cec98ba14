"""Control records and adoption among members with real stores, gossip and mTLS, but without providers."""

import asyncio
import shutil
import tarfile
from base64 import b64decode
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import AsyncExitStack, aclosing, asynccontextmanager
from dataclasses import dataclass, replace
from datetime import timedelta
from itertools import product
from pathlib import Path
from secrets import token_bytes, token_hex

import pytest
from temporalio.testing import ActivityEnvironment

from activities.sources import SourceActivities
from iarnet.apps.default_domains import DefaultDomains
from iarnet.config.settings import Settings
from iarnet.data.bindings.connections import build_model_binding
from iarnet.data.bindings.revisions import apply_bindings
from iarnet.data.configuration.reader import read_configuration
from iarnet.data.configuration.writer import ConfigurationWriter
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_deploy_request, build_resource
from iarnet.errors import (
    AlreadyExists,
    Conflict,
    Forbidden,
    InvalidInput,
    NotFound,
    RefNotFound,
    StaleEpoch,
    Unauthorized,
)
from iarnet.federation.adoption.adoption import AdoptionService
from iarnet.federation.adoption.app_state import read_app_state
from iarnet.federation.adoption.context import ControlContext
from iarnet.federation.adoption.exchange import RecordExchange
from iarnet.federation.adoption.records import open_record, sign_record, verify_record
from iarnet.federation.adoption.standby import GRACE_S, StandbyService
from iarnet.inference.workload_keys import verify_workload_key
from iarnet.models.app import Promotion
from iarnet.models.app_configuration import AppConfiguration
from iarnet.models.backup_target import BackupTarget
from iarnet.models.component import BuildSpec, Component, EnvVar, Port
from iarnet.models.control import (
    EXCHANGE_RECORD,
    LIST_RECORDS,
    AdoptRequest,
    AdoptResult,
    AppState,
    ControlClaim,
    ControlEntry,
    RecordedSecret,
    Replacement,
    derive_adoption_epoch,
)
from iarnet.models.credential import CredentialScope
from iarnet.models.domains import BaseDomain, Certificate, Domain
from iarnet.models.gossip import LOCAL, PRESETS
from iarnet.models.image import BuildRequest
from iarnet.models.inference import ModelReplica
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.network import NodeInfo, Peer
from iarnet.models.resource_binding import AppliedBinding, BindingOptions
from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.models.traffic import Service
from iarnet.models.workflow_io import ImportRequest
from iarnet.network.base import SealingCredentials
from iarnet.network.loopback import LoopbackCalls
from iarnet.providers.builds.inputs import open_build_inputs
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.providers.registry import ProviderRegistry
from iarnet.runtime.controllers import ControllerRunner, run_controllers
from iarnet.runtime.local_health import loop_time
from iarnet.secrets.credentials import read_credential
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.sources.base import CommitRequest
from iarnet.sources.code_repository import GitCodeRepository
from iarnet.sources.git import GitSourceStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.certificates.internal_ca import INTERNAL_CA_SECRET, InternalCA
from iarnet.traffic.certificates.validation import validate_certificate
from iarnet.traffic.firewall.client_providers import serves_without_instances
from tests.support.network.control_records import CREATED_AT, build_claim, build_record, build_state
from tests.support.network.member_credentials import now
from tests.support.network.members import Members, RunningMember, create_members, wait_until
from tests.support.network.network_credentials import InMemoryNetwork
from tests.support.node.repository import repository
from tests.support.stores import new_store
from tests.support.traffic.pebble_server import ChallengeServer
from workers.adapters.sharing import NodeSharing

MODEL = "org/Tiny"
SECRET = RecordedSecret(value="correct horse", version="ab" * 12)
# A member is declared dead only after a probe has failed, so a short suspicion is safe on a busy machine too.
QUICK_GOSSIP = replace(LOCAL, suspicion_s=0.02, max_backoff_s=0)


class Node:
    """A member that exchanges records and adopts. It is its own `ControlHost`."""

    def __init__(self, member: RunningMember, store: SqlStore, directory: Path) -> None:
        self.member, self.store, name = member, store, member.name
        self.secrets = EncryptedSecretStore(store.secrets, token_bytes(32))
        providers = ProviderRegistry(node=name, owner=name, secrets=self.secrets)
        settings = Settings(data_dir=directory, node_name=name)
        sharing = NodeSharing(
            settings, store, self.secrets, providers, name, now, notify=lambda _: pytest.fail("no lease is granted")
        )
        self.table, self.leases = sharing.controllers, sharing.leases
        calls = LoopbackCalls(member.calls, member.methods, lambda: member.credentials.member)
        shared = (store, self.secrets, self.table, sharing.leases)
        self.sources = GitSourceStore(directory / name / "sources", allow_file=True)
        self.trusted: set[str] = set()
        self.is_shared = True
        self.replicas: list[ModelReplica] = []
        context = ControlContext(*shared, calls, self, now, self.sources, ResourceCatalog())
        self.exchange = RecordExchange(context)
        self.exchange.register(member.methods)
        self.adoption = AdoptionService(context, self.exchange, node=name, owner=name)
        self.standby = StandbyService(context, self.exchange, self.adoption)
        self.standby.register(member.methods)

    async def adopt(self, origin: str = "", project: str | None = None, app: str = "shop") -> AdoptResult:
        request = AdoptRequest(app=app, node=self.member.name, origin=origin, project=project)
        return await self.adoption.adopt(request, actor="tester", run_id=token_hex(8))

    async def wait_for_network(self) -> None:
        """Return at once: the member has started."""

    def get_credentials(self) -> SealingCredentials:
        return self.member.credentials

    def list_peers(self) -> Sequence[Peer]:
        return self.member.mode.list_peers()

    def list_replicas(self) -> Sequence[ModelReplica]:
        return self.replicas

    def is_trusted_with_secrets(self, node_id: str, name: str) -> bool:
        return name in self.trusted

    def allows_remote_access(self) -> bool:
        return self.is_shared

    async def attach_providers(self, origin_id: str, node_id: str = "", provider_ids: Collection[str] = ()) -> None:
        """Do nothing: the applications have no instances."""

    async def run_adoption(self, claim: ControlClaim, project: str | None = None) -> None:
        await self.adopt(claim.origin_id, project, claim.app)

    async def scan_target(self, project: str, name: str) -> None:
        """Do nothing: the targets do not exist."""

    def validate_certificate(self, chain: str, key: str, host: str) -> Certificate:
        return validate_certificate(chain, key, host, now())

    async def watch_certificates(self, domains: Sequence[Domain]) -> None:
        """Do nothing: no certificate is due."""

    async def request_healing(self, app: str) -> None:
        """Do nothing: the applications are stopped."""

    async def release_app(self, claim: ControlClaim, *, is_origin: bool) -> None:
        await self.store.controls.remove_app(claim.app)


class Network:
    """An admin node and an owner, and a way to add more nodes."""

    admin: Node
    owner: Node

    def __init__(self, members: Members, add: Callable[[RunningMember], Awaitable[Node]]) -> None:
        self.members, self._add = members, add

    async def add(self, name: str, *, admin: bool = False) -> Node:
        return await self._add(await self.members.add(name, admin=admin))

    async def lose_controller(self, state: AppState, name: str = "lost") -> None:
        """Leave the record of a member that is not running with the owner."""
        await self.owner.table.save(ControlEntry(record=build_record(self.members.network.add_member(name), state)))


@pytest.fixture
async def network(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Network]:
    monkeypatch.setitem(PRESETS, "local", QUICK_GOSSIP)
    async with AsyncExitStack() as stack:

        async def add(member: RunningMember) -> Node:
            store = await new_store(tmp_path / member.name / "iarnet.db", now)
            stack.push_async_callback(store.aclose)
            return Node(member, store, tmp_path)

        created = Network(await stack.enter_async_context(create_members()), add)
        created.admin, created.owner = await created.add("admin", admin=True), await created.add("owner")
        yield created


def build_state_with_secrets(**secrets: RecordedSecret | None) -> AppState:
    env = tuple(EnvVar(name=f"SECRET_{index}", secret=name) for index, name in enumerate(secrets))
    return build_state(env=env).model_copy(update={"secrets": secrets})


def test_only_admin_nodes_read_a_state_and_only_under_its_own_claim() -> None:
    authority = InMemoryNetwork()
    origin, owner, admin = (authority.add_member(name, admin=name == "admin") for name in ("a", "b", "admin"))
    record = build_record(origin, state := build_state_with_secrets(token=SECRET))

    assert open_record(admin, record) == state
    assert b"shop" not in b64decode(record.sealed_state)
    with pytest.raises(Forbidden):
        open_record(owner, record)
    with pytest.raises(Unauthorized):
        open_record(admin, record.model_copy(update={"claim": build_claim(owner)}))


def test_owner_cannot_forge_or_alter_a_record() -> None:
    authority = InMemoryNetwork()
    origin, owner = authority.add_member("origin"), authority.add_member("owner")
    record = build_record(origin, build_state())
    injected = sign_record(owner, build_claim(origin), build_state(capabilities=("SYS_ADMIN",)))
    verify_record(owner, record)
    verify_record(owner, record.omit_state())

    for forged in (
        injected,
        record.model_copy(update={"sealed_state": injected.sealed_state}),
        record.model_copy(update={"claim": injected.claim, "sealed_state": injected.sealed_state}),
        record.model_copy(update={"signature": "?"}),
    ):
        with pytest.raises(Unauthorized):
            verify_record(owner, forged)
    for epoch in (0, 2**40):
        with pytest.raises(Forbidden, match="not an admin node"):
            verify_record(origin, sign_record(owner, build_claim(origin, owner, epoch=epoch), None))


def test_state_of_another_application_is_refused() -> None:
    authority = InMemoryNetwork()
    origin, admin = authority.add_member("origin"), authority.add_member("admin", admin=True)
    state = build_state().model_copy(update={"revision": build_state("bank").revision})
    with pytest.raises(InvalidInput, match="another application"):
        open_record(admin, build_record(origin, state))


def test_state_can_build_only_its_own_images() -> None:
    authority = InMemoryNetwork()
    origin, admin = authority.add_member("origin"), authority.add_member("admin", admin=True)
    state = build_state(image=None, build=BuildSpec())

    def open_with(image: str) -> AppState:
        revision = state.revision.model_copy(update={"images": {"web": image}})
        return open_record(admin, build_record(origin, state.model_copy(update={"revision": revision})))

    assert open_with("iarnet/shop:0123456789abcdef")
    for image in ("postgres:16", "iarnet/shop-admin:0123456789abcdef"):
        with pytest.raises(InvalidInput, match="not its own"):
            open_with(image)


def test_state_cannot_claim_a_promoted_image() -> None:
    authority = InMemoryNetwork()
    origin, admin = authority.add_member("origin"), authority.add_member("admin", admin=True)
    state = build_state()
    claim = {"images": {"web": "iarnet/bank:0123456789abcdef"}, "promotion": Promotion(app="bank", revision=1)}
    forged = state.model_copy(update={"revision": state.revision.model_copy(update=claim)})
    with pytest.raises(InvalidInput, match="promoted from another application"):
        open_record(admin, build_record(origin, forged))


def test_origin_cannot_supersede_its_adopter_until_the_application_is_deleted() -> None:
    authority = InMemoryNetwork()
    origin, admin = authority.add_member("origin"), authority.add_member("admin", admin=True)
    adopted = build_claim(origin, admin, epoch=derive_adoption_epoch(7, admin.member.id))
    later, recreated = build_claim(origin, version=2**50), build_claim(origin, created_at=CREATED_AT + timedelta(1))

    assert adopted.supersedes(later)
    assert not later.supersedes(adopted)
    assert not recreated.supersedes(adopted)
    assert recreated.supersedes(adopted.model_copy(update={"is_deleted": True}))
    assert derive_adoption_epoch(adopted.epoch + 1000, origin.member.id) > adopted.epoch + 1000


async def test_adoption_restores_secrets_names_the_missing_ones_and_can_be_repeated(network: Network) -> None:
    state = build_state_with_secrets(token=SECRET, gone=None)
    private = state.app.model_copy(update={"git": GitSource(url="https://example.com/shop", credential="git")})
    await network.lose_controller(state.model_copy(update={"app": private}))
    admin = network.admin
    assert [(each.origin, each.is_adoptable) for each in await admin.adoption.list_apps()] == [("lost", True)]

    result = await admin.adopt()

    assert result.missing_secrets == ("credentials/git", "gone")
    assert (await admin.secrets.get("token"), await admin.secrets.get_version("token")) == (
        SECRET.value,
        SECRET.version,
    )
    assert (await admin.store.apps.get("shop")).git.credential is None
    assert await admin.store.revisions.get("shop", 1) == state.revision
    assert [each.claim.controller_name for each in network.owner.table.list_entries()] == ["admin"]
    assert await admin.adopt() == result
    assert await admin.adoption.list_apps() == []


async def adopt_edits(network: Network, directory: Path) -> tuple[AdoptResult, SourceSnapshot, SourceSnapshot]:
    """Adopt an application that runs one edit and has another, and return the result and both edits."""
    upstream = repository(directory / "upstream", Dockerfile="FROM scratch\n", page="upstream")
    store, sources = await new_store(directory / "lost.db", now), GitSourceStore(directory / "lost", allow_file=True)
    async with aclosing(store):
        git = GitSource(url=upstream.url)
        await store.apps.create("shop", git)
        commits = [await sources.fetch("shop", git, await sources.resolve(git))]
        for text in ("deployed", "not deployed"):
            request = CommitRequest({"page": text}, text, "tester", "tester@example.com", CREATED_AT)
            commits.append(await GitCodeRepository(sources).create_commit(commits[-1], request))
            await store.revisions.append_edit(commits[-1], commits[-2].commit)
        _, deployed, newer = commits
        template = build_state()
        await store.revisions.save(
            template.revision.model_copy(update=deployed.model_dump(include={"commit", "tree"}))
        )
        app = template.app.model_copy(update={"git": git, "commit": deployed.commit})
        secrets, member = (
            EncryptedSecretStore(store.secrets, token_bytes(32)),
            network.owner.member.credentials.member,
        )
        state = await read_app_state(store, secrets, app, member=member, names={})
    assert state
    await network.lose_controller(state)
    upstream.write("page", "newer upstream").commit()
    return await network.admin.adopt(), deployed, newer


def open_sources(node: Node, directory: Path) -> GitSourceStore:
    return GitSourceStore(directory, allow_file=True, recall=node.store.revisions.find_source_by_tree)


async def test_adopter_can_build_and_export_the_deployed_edit(network: Network, tmp_path: Path) -> None:
    result, deployed, newer = await adopt_edits(network, tmp_path)
    assert "iarnet apps code patch shop --at deployed" in result.notes[0]
    assert f"{newer.commit[:12]} are not recovered" in result.notes[1]

    sources = open_sources(network.admin, tmp_path / "adopter")
    build = BuildSpec(dockerfile="Dockerfile")
    request = BuildRequest(app="shop", component="web", tree=deployed.tree, build=build, image="iarnet/shop:edit")
    # Local builds, builds on peers and builds for clusters all read these inputs.
    async with open_build_inputs(sources, request) as inputs:
        with tarfile.open(fileobj=inputs.archive) as archive:
            page = archive.extractfile("page")
            assert page
            assert page.read() == b"deployed"
    adopted = await network.admin.store.revisions.get_source("shop", deployed.commit)
    assert adopted
    assert b"+deployed" in await GitCodeRepository(sources).format_patch(adopted)


async def test_adopter_names_the_commit_that_an_edit_needs(network: Network, tmp_path: Path) -> None:
    _, deployed, _ = await adopt_edits(network, tmp_path)
    assert deployed.edit
    shutil.rmtree(tmp_path / "upstream")
    repository(tmp_path / "upstream", page="rewritten history")
    with pytest.raises(
        RefNotFound, match=f"edit {deployed.commit[:12]} needs commit {deployed.edit.base[:12]}"
    ) as error:
        await open_sources(network.admin, tmp_path / "adopter").tree("shop", deployed.tree)
    assert "iarnet deploy shop" in error.value.hint


async def test_adopted_edit_gets_the_credential_of_the_next_import(network: Network, tmp_path: Path) -> None:
    _, deployed, _ = await adopt_edits(network, tmp_path)
    admin = network.admin
    sources = GitSourceStore(tmp_path / "adopter", allow_file=True, secrets=admin.secrets)
    await admin.secrets.put("credentials/git", "a token")
    activities = SourceActivities(admin.store, sources, admin.secrets, UnavailableImageBuilder(), now)
    git = deployed.git.model_copy(update={"credential": "git"})
    await ActivityEnvironment().run(activities.import_source, ImportRequest(app="shop", git=git))
    assert await admin.store.revisions.get_source("shop", deployed.commit) == deployed.model_copy(update={"git": git})


async def test_adoption_is_refused_without_changing_anything(network: Network) -> None:
    admin, owner = network.admin, network.owner
    with pytest.raises(NotFound):
        await admin.adopt()
    with pytest.raises(Forbidden, match="not an admin node"):
        await owner.adopt()
    with pytest.raises(Forbidden, match="not an admin node"):
        await owner.member.calls.call(admin.member.id, LIST_RECORDS, b"{}")

    await owner.table.save(ControlEntry(record=build_record(owner.member.credentials, build_state())))
    await network.lose_controller(build_state(capabilities=("SYS_ADMIN",)), "privileged")
    await network.lose_controller(build_state_with_secrets(token=None), "prying")
    await network.lose_controller(build_state_with_secrets(token=SECRET), "replacing")
    await admin.secrets.put("token", "the admin's own")
    for origin, problem in {
        "": "Several nodes",
        "owner": "is running",
        "privileged": "SYS_ADMIN",
        "prying": "has a different one",
        "replacing": "has a different one",
    }.items():
        with pytest.raises(Conflict, match=problem):
            await admin.adopt(origin)
    refusals = {each.origin: each.refusal for each in await admin.adoption.list_apps()}
    assert ("SYS_ADMIN" in refusals["privileged"], "has a different one" in refusals["prying"]) == (True, True)
    assert refusals["owner"] == ""

    assert (await admin.store.apps.list(), await admin.store.controls.list()) == ([], [])
    assert await admin.secrets.get("token") == "the admin's own"
    await admin.store.apps.create("shop", GitSource(url="https://example.com/other"))
    with pytest.raises(AlreadyExists, match="already has an application"):
        await admin.adopt("replacing")


async def test_resource_is_not_adopted_if_a_resource_has_its_name(network: Network) -> None:
    await network.lose_controller(build_state())
    await network.admin.store.resources.create(ManagedResource(name="shop", type="postgres", created_at=CREATED_AT))
    with pytest.raises(AlreadyExists, match="already has a resource"):
        await network.admin.adopt()


async def test_record_cannot_set_or_name_a_secret_that_the_adopter_may_use_later(network: Network) -> None:
    names = (INTERNAL_CA_SECRET, "apps/shop-admin/db/password", "credentials/github", "tls/example.org/key")
    for index, (name, secret) in enumerate(product(names, (SECRET, None))):
        await network.lose_controller(build_state_with_secrets(**{name: secret}), f"lost-{index}")
        with pytest.raises(Conflict, match="is reserved"):
            await network.admin.adopt(f"lost-{index}")
    assert await network.admin.secrets.names() == []


async def test_record_can_name_only_secrets_of_the_project_that_it_joins(network: Network) -> None:
    admin, name = network.admin, "@projects/red/token"
    await network.lose_controller(build_state_with_secrets(**{name: SECRET}), "lost")
    with pytest.raises(Conflict, match="would join the project default"):
        await admin.adopt("lost")
    assert await admin.secrets.names() == []
    await admin.store.projects.create("red")
    await admin.adopt("lost", "red")
    assert ((await admin.store.apps.get("shop")).project, await admin.secrets.get(name)) == ("red", SECRET.value)


async def test_secrets_of_a_yielded_application_are_kept_from_its_namesake(network: Network) -> None:
    admin, name = network.admin, "apps/shop/db/password"
    successor = network.members.network.add_member("successor", admin=True)
    record = sign_record(successor, build_claim(admin.member.credentials, successor, is_deleted=True), None)
    await admin.table.save(ControlEntry(record=record, role="yielded", is_origin=True))
    await admin.secrets.put(name, "the admin's own")
    for origin, secret in {"prying": None, "replacing": SECRET}.items():
        await network.lose_controller(build_state_with_secrets(**{name: secret}), origin)
        with pytest.raises(AlreadyExists, match="has a different one"):
            await admin.adopt(origin)
    assert await admin.secrets.get(name) == "the admin's own"


async def test_owner_refuses_the_claim_of_a_member_that_is_no_admin(network: Network) -> None:
    usurper, origin = network.owner.member, network.members.network.add_member("lost")
    record = sign_record(usurper.credentials, build_claim(origin, usurper.credentials), None)
    with pytest.raises(Forbidden, match="not an admin node"):
        await usurper.calls.call(network.admin.member.id, EXCHANGE_RECORD, record.model_dump_json().encode())
    assert network.admin.table.list_entries() == []


async def test_simultaneous_adoptions_converge(network: Network) -> None:
    admins = [network.admin, await network.add("rival", admin=True)]
    await network.lose_controller(build_state())

    results = await asyncio.gather(*(admin.adopt() for admin in admins), return_exceptions=True)

    assert all(isinstance(result, AdoptResult | StaleEpoch | Conflict) for result in results)
    nodes = (*admins, network.owner)
    await wait_until(lambda: len({e.claim.controller_id for n in nodes for e in n.table.list_entries()}) == 1)
    (entry,) = network.owner.table.list_entries()
    winner, loser = sorted(admins, key=lambda admin: admin.member.id != entry.claim.controller_id)
    assert await winner.store.apps.get("shop")
    assert await loser.store.apps.list() == []


async def test_returning_origin_yields_and_gets_the_name_back_after_the_deletion(network: Network) -> None:
    origin, state = await network.add("origin"), build_state()
    record = build_record(origin.member.credentials, state)
    await network.owner.table.save(ControlEntry(record=record))
    await origin.table.save(ControlEntry(record=record, role="controller", is_origin=True))
    await origin.store.apps.create("shop", state.app.git)
    await origin.member.stop()
    await wait_until(lambda: any(peer.status == "dead" for peer in network.admin.list_peers()))
    await network.admin.adopt()
    exchange = asyncio.create_task(run_controllers(network.admin.exchange.controller, store=network.admin.store))

    await origin.member.start()

    await wait_until(lambda: origin.table.list_entries()[0].role == "yielded" and not origin.table.yielding)
    with pytest.raises(NotFound, match="adopted by node admin"):
        await origin.store.apps.get("shop")
    with pytest.raises(AlreadyExists, match="adopted by node admin"):
        await origin.store.apps.create("shop", state.app.git)
    await network.admin.store.apps.delete("shop")
    await wait_until(lambda: origin.table.list_entries()[0].claim.is_deleted)
    assert await origin.store.apps.create("shop", state.app.git)
    exchange.cancel()
    await asyncio.wait([exchange])


async def test_controller_yields_although_a_pass_overlaps_the_arrival_of_the_adoption(
    network: Network, monkeypatch: pytest.MonkeyPatch
) -> None:
    origin, state, has_looked = network.owner, build_state(), asyncio.Event()
    record = build_record(origin.member.credentials, state)
    await origin.table.save(ControlEntry(record=record, role="controller", is_origin=True))
    await origin.store.apps.create("shop", state.app.git)
    adopter = network.admin.member.credentials
    adoption = sign_record(adopter, build_claim(origin.member.credentials, adopter), None)

    async def is_app_idle(*_: str) -> bool:
        has_looked.set()
        return True

    async with asyncio.TaskGroup() as tasks:

        async def transfer(_: ControlClaim) -> None:
            tasks.create_task(run_pass())
            await has_looked.wait()

        async def run_pass() -> None:
            await origin.exchange.controller.reconcile()

        monkeypatch.setattr(origin.leases, "is_app_idle", is_app_idle)
        monkeypatch.setattr(origin.leases, "transfer", transfer)
        await origin.exchange.accept(adoption)

    assert await origin.store.apps.list() == []


GIT = GitSource(url="https://example.com/shop", credential="git")
BUCKET = "https://s3.example.com/backups"
SETTINGS = {
    "bindings": [{"resource": "main"}],
    "domains": [{"host": "shop.example.org", "component": "web"}],
    "routes": {"all": {"component": "web", "to": [{"component": "web"}]}},
    "firewall_rules": [{"kind": "deny-egress"}],
    "autoscalers": {"web": {"min_replicas": 1, "max_replicas": 3, "cpu_percent": 80}},
    "alert_rules": {"failed": {"condition": {"type": "event", "events": ["job.failed"]}}},
    "backup_schedule": {"target": "offsite"},
    "push": {"webhook": False, "poll_interval_s": 60},
    "paused_jobs": ["report"],
}


async def store_app(node: Node, name: str, git: GitSource, project: str = "default", **component: object) -> None:
    revision = build_state(name, ports=(Port(port=80),), **component).revision
    await node.store.apps.create(name, git, project=project)
    await node.store.revisions.save(revision)
    await node.store.apps.set_revision(name, 1, 0, revision.commit)
    await node.store.apps.set_status(name, "stopped")


async def store_configured_shop(node: Node) -> None:
    """Store `shop` in the project `red`, with `SETTINGS`, a private repository, a database and an S3 target."""
    store, catalog = node.store, ResourceCatalog()
    await store.projects.create("red")
    main = build_resource(catalog, "main", "postgres", {}, project="red", actor="ann", now=now())
    await store.resources.create(main)
    await store_app(node, "main", build_deploy_request(catalog.get_type_of(main), main).git, "red")
    await node.secrets.put("apps/main/password", "the database's")
    keys = {"access_key_secret": "@projects/red/id", "secret_key_secret": "@projects/red/key"}
    target = BackupTarget(name="offsite", project="red", kind="s3", location=f"{BUCKET}/shop", **keys)
    await store.backup_policies.add_target(target)
    for name in (*keys.values(), target.key_secret):
        await node.secrets.put(name, f"value of {name}")
    await node.secrets.put("@projects/red/credentials/git", "token", CredentialScope(purpose="git", urls=(GIT.url,)))
    git = GIT.model_copy(update={"credential": "@projects/red/credentials/git"})
    await store_app(node, "shop", git, "red", env=(EnvVar(name="PASSWORD", secret="apps/main/password"),))
    writer = ConfigurationWriter(store=store, catalog=catalog, app="shop", project="red", actor="ann", now=now())
    configuration = AppConfiguration.model_validate(SETTINGS | {"source": git})
    await writer.put("main", configuration.bindings[0])
    await writer.complete(configuration, await store.revisions.get("shop", 1))
    assert writer.notes == []


@asynccontextmanager
async def publishing(node: Node) -> AsyncIterator[None]:
    async with ControllerRunner(node.store).run(node.exchange.controller):
        yield


def find_state(admin: Node, app: str = "shop") -> AppState | None:
    records = (each.record for each in admin.table.list_entries() if each.claim.app == app)
    return next((open_record(admin.member.credentials, each) for each in records if each.sealed_state), None)


async def hand_over(old: Node, new: Node) -> AdoptResult:
    """Let `old` publish its applications and stop, and `new` adopt `shop`."""
    names = [app.name for app in await old.store.apps.list()]
    async with publishing(old):
        await wait_until(lambda: all(find_state(new, name) for name in names))
    await old.member.stop()
    await wait_until(
        lambda: any(peer.info.id == old.member.id and peer.status == "dead" for peer in new.list_peers())
    )
    (listed,) = (each for each in await new.adoption.list_apps() if each.app == "shop")
    result = await new.adopt()
    assert (listed.refusal, listed.notes) == ("", result.notes)
    return result


async def test_configuration_credentials_and_trust_follow_the_control_there_and_back(network: Network) -> None:
    origin, adopter = await network.add("origin", admin=True), network.admin
    origin.trusted.add("owner")
    await store_configured_shop(origin)
    before = await read_configuration(origin.store, "shop")

    for old, new in ((origin, adopter), (adopter, origin)):
        result = await hand_over(old, new)

        after = await read_configuration(new.store, "shop")
        assert after.model_copy(update={"source": before.source}) == before
        assert [note.split()[0] for note in result.notes] == ["Alerts"]
        assert (await new.store.resources.get("main")).type == "postgres"
        assert await new.secrets.get("apps/main/password") == "the database's"
        assert {app.project for app in await new.store.apps.list()} == {"red"}
        assert (await read_credential(new.secrets, after.source.credential or "", "git", GIT.url))[0] == "token"
        target = await new.store.backup_policies.get_target("red", "offsite")
        assert await new.secrets.get(target.secret_key_secret) == "value of @projects/red/key"
        assert await new.secrets.get(target.key_secret) == "value of @backups/red/offsite"
        assert all(network.owner.member.id in entry.trusted_nodes for entry in new.table.list_entries())
        await old.member.start()
        async with publishing(new):
            await wait_until(lambda old=old: {each.role for each in old.table.list_entries()} == {"yielded"})
            await wait_until(lambda old=old: not old.table.yielding)
        assert await old.store.resources.list_resources() == []

    assert origin.adoption.select_inherited_trust(["owner", "stranger"]) == {"owner"}
    await origin.adoption.withdraw_trust(["owner"])
    assert origin.adoption.select_inherited_trust(["owner", "admin"]) == {"admin"}


async def test_resource_stays_served_for_its_client_until_that_is_adopted(network: Network) -> None:
    origin, adopter = await network.add("origin", admin=True), network.admin
    await store_configured_shop(origin)
    async with publishing(origin):
        await wait_until(lambda: all(find_state(adopter, name) for name in ("main", "shop")))
    await origin.member.stop()
    await wait_until(lambda: not adopter.standby.is_running(origin.member.id))

    await adopter.adopt(app="main")
    location = {"provider_id": "client", "address": "10.210.0.1", "subnet": "10.210.0.0/25"}
    service = Service(app="main", component="server", port=5432, **location)
    await adopter.store.traffic.set_services("main", "client", [service])
    assert await serves_without_instances(adopter.store, "main", "client")

    await adopter.adopt()  # it has no instance there
    assert not await serves_without_instances(adopter.store, "main", "client")


async def test_client_follows_its_resource_although_its_controller_has_returned(network: Network) -> None:
    origin, adopter = await network.add("origin", admin=True), network.admin
    await store_configured_shop(origin)
    await store_app(origin, "blog", GIT.model_copy(update={"credential": None}))
    unbound = await origin.store.revisions.get("shop", 1)
    assert unbound
    bound = apply_bindings(unbound, await origin.store.resource_bindings.list_bindings(resource="main"))
    await origin.store.revisions.save(bound.model_copy(update={"number": 2}))
    await origin.store.apps.set_revision("shop", 2, 0, bound.commit)
    async with publishing(origin):
        await wait_until(lambda: all(find_state(adopter, name) for name in ("main", "shop", "blog")))
    await origin.member.stop()
    await wait_until(lambda: not adopter.standby.is_running(origin.member.id))
    await adopter.adopt(app="main")

    await origin.member.start()
    async with publishing(adopter):
        await wait_until(lambda: any(each.role == "yielded" for each in origin.table.list_entries()))
        await wait_until(lambda: not origin.table.yielding)
        await origin.exchange.publish("shop")  # its store no longer has the binding
        async with ControllerRunner(adopter.store).run(adopter.standby.controller):
            await wait_until(lambda: sum(each.role == "yielded" for each in origin.table.list_entries()) == 2)

    assert [each.app for each in await adopter.store.resource_bindings.list_bindings(resource="main")] == ["shop"]
    with pytest.raises(NotFound, match="main was adopted by node admin"):
        await origin.store.resources.get("main")
    with pytest.raises(Conflict, match="controls blog and is running"):
        await adopter.adopt(app="blog")


async def test_standby_waits_longer_for_a_controller_that_is_being_upgraded(
    network: Network, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("iarnet.federation.adoption.standby.GRACE_S", 0)
    monkeypatch.setattr("iarnet.federation.adoption.standby.UPGRADE_GRACE_S", grace_s := 1)
    origin, standby = (await network.add("origin", admin=True)).member, network.admin
    standby.trusted.add("origin")
    witness_ids = (origin.id, standby.member.id, network.owner.member.id)
    record = sign_record(origin.credentials, build_claim(origin.credentials, witness_ids=witness_ids), build_state())
    await standby.table.save(ControlEntry(record=record))
    nodes = (standby, network.owner)
    await wait_until(lambda: all(node.standby.is_running(id) for node in nodes for id in witness_ids))

    origin.mode.publish(NodeInfo(id=origin.id, name=origin.name, is_upgrading=True))
    await origin.mode.engine.leave()
    await wait_until(lambda: not any(node.standby.is_running(origin.id) for node in nodes))
    left_at = loop_time()
    async with ControllerRunner(standby.store).run(standby.standby.controller):
        await wait_until(lambda: any(each.claim.epoch for each in standby.table.list_entries()))
    assert loop_time() - left_at >= grace_s


@pytest.mark.parametrize(("settings", "expected_s"), [({}, 0), ({"replicas": 3}, 600)])
async def test_standby_leaves_a_replicated_database_alone_until_a_member_is_due(
    network: Network, settings: dict[str, int], expected_s: int
) -> None:
    main = build_resource(ResourceCatalog(), "main", "postgres", settings, project="default", actor="ann", now=now())
    record = build_record(network.owner.member.credentials, build_state("main").model_copy(update={"resource": main}))

    assert network.admin.adoption.read_patience_s(record) == expected_s


async def test_default_domain_and_its_certificate_follow_the_control_there_and_back(network: Network) -> None:
    origin, adopter = await network.add("origin", admin=True), network.admin
    await store_configured_shop(origin)
    web = Component(name="web", kind="web", image="web", ports=(Port(port=80, publish="auto"),))
    revision = build_state().revision.model_copy(update={"components": (web,)})

    async def plan(node: Node) -> list[Domain]:
        base = BaseDomain(name=f"{node.member.name}.test", certificate="internal")
        return await DefaultDomains(node.store, lambda _: asyncio.sleep(0), base).plan(revision)

    (domain,) = await plan(origin)
    pair = await InternalCA(origin.secrets, "origin", now, ["test"]).issue(domain.host, ChallengeServer().publish)
    await origin.store.domains.put(domain)
    await origin.store.domains.put_certificate(pair.certificate)
    await origin.secrets.put(pair.certificate.key, pair.key)

    for old, new, inherited_from in ((origin, adopter, origin.member.id), (adopter, origin, "")):
        await hand_over(old, new)

        assert await plan(new) == [await new.store.domains.get("shop.origin.test")] == [domain]
        certificate = await new.store.domains.get_certificate(domain.host)
        assert certificate == pair.certificate.model_copy(update={"inherited_from": inherited_from})
        assert await new.secrets.get(pair.certificate.key) == pair.key
        await old.member.start()
        async with publishing(new):
            await wait_until(lambda old=old: {each.role for each in old.table.list_entries()} == {"yielded"})
            await wait_until(lambda old=old: not old.table.yielding)


async def test_member_keeps_its_credentials_from_admin_nodes_that_it_does_not_trust(network: Network) -> None:
    admin = network.admin
    admin.trusted.add("owner")
    await store_configured_shop(network.owner)

    result = await hand_over(network.owner, admin)

    assert await admin.secrets.names() == ["apps/main/password"]
    assert ["Git credential" in result.notes[0], "local instead of offsite" in result.notes[1]] == [True, True]
    events = await admin.store.events.list("shop")
    assert {each.message for each in events if each.kind == "adoption.loss"} == {*result.notes}
    assert [each.target for each in await admin.store.backup_policies.list_schedules()] == ["local"]


async def test_record_does_not_get_the_adopters_target_of_the_same_name(network: Network) -> None:
    origin, admin = await network.add("origin", admin=True), network.admin
    await store_configured_shop(origin)
    await admin.store.projects.create("red")
    own = BackupTarget(name="offsite", project="red", kind="s3", location=f"{BUCKET}/own")
    await admin.store.backup_policies.add_target(own)
    await admin.secrets.put(own.key_secret, "the admin's own")

    await hand_over(origin, admin)

    assert [each.target for each in await admin.store.backup_policies.list_schedules()] == ["offsite-2"]
    assert await admin.store.backup_policies.get_target("red", "offsite") == own
    assert await admin.secrets.get(own.key_secret) == "the admin's own"


async def test_record_does_not_get_the_adopters_resource(network: Network) -> None:
    admin, origin = network.admin, network.owner
    await store_configured_shop(origin)
    await admin.store.resources.create(ManagedResource(name="main", type="postgres", created_at=CREATED_AT))
    async with publishing(origin):
        await wait_until(lambda: find_state(admin) and find_state(admin, "main"))
    record = next(each.record for each in admin.table.list_entries() if each.claim.app == "shop")
    with pytest.raises(AlreadyExists, match="already has a resource named main"):
        await admin.adoption.check_record(record)


async def store_shop_with_model(node: Node) -> str:
    """Store `shop` in the project `red`, with a revision that is bound to `MODEL`. Return its key."""
    binding = build_model_binding(BindingOptions(model=MODEL), "shop", actor="ann", now=now())
    revision = apply_bindings(build_state().revision, [binding])
    await node.store.projects.create("red")
    await node.store.apps.create("shop", build_state().app.git, project="red")
    await node.store.revisions.save(revision)
    await node.store.apps.set_revision("shop", 1, 0, revision.commit)
    await node.store.apps.set_status("shop", "stopped")
    await node.store.resource_bindings.add(binding)
    await node.secrets.ensure(binding.env[1].secret or "")
    return await node.secrets.resolve(binding.env[1]) or ""


async def test_key_of_a_bound_model_follows_the_control(network: Network) -> None:
    admin, origin = network.admin, network.owner
    admin.trusted.add("owner")
    admin.replicas = [ModelReplica(model=MODEL, node=name, status="ready") for name in ("owner", "admin")]
    key, bindings = await store_shop_with_model(origin), origin.store.resource_bindings
    assert await verify_workload_key(origin.store, origin.secrets, key)

    assert (await hand_over(origin, admin)).notes == ()

    holder = await verify_workload_key(admin.store, admin.secrets, key)
    assert holder
    assert (holder.models, holder.projects, holder.actions) == ({MODEL}, {"red": {"model.call"}}, set())
    assert await admin.store.resource_bindings.list_bindings() == await bindings.list_bindings()
    await origin.exchange.accept(admin.table.list_entries()[0].record)
    assert await verify_workload_key(origin.store, origin.secrets, key) is None
    assert await bindings.list_bindings() == []


async def test_model_that_only_the_controller_serves_is_a_loss_but_stays_bound(network: Network) -> None:
    admin = network.admin
    admin.trusted.add("owner")
    admin.replicas = [ModelReplica(model=MODEL, node="owner", status="ready")]
    key = await store_shop_with_model(network.owner)

    (note,) = (await hand_over(network.owner, admin)).notes

    assert f"{MODEL} has no replica" in note
    assert admin.adoption.list_unavailable_models(network.owner.table.list_entries()[0].record) == [MODEL]
    assert await verify_workload_key(admin.store, admin.secrets, key)


async def test_untrusted_record_gets_no_model_from_its_adopter_or_from_the_next(network: Network) -> None:
    admin = network.admin
    admin.replicas = [ModelReplica(model=MODEL, node="admin", status="ready")]
    key = await store_shop_with_model(network.owner)

    (note,) = (await hand_over(network.owner, admin)).notes

    assert f"iarnet resources bind -a shop {MODEL}" in note
    assert await verify_workload_key(admin.store, admin.secrets, key) is None
    assert await admin.store.resource_bindings.list_bindings() == []
    signed = find_state(admin)
    assert signed
    assert signed.configuration.bindings == ()


async def test_record_cannot_choose_the_holder_or_the_secret_of_a_models_key(network: Network) -> None:
    admin, options, state = network.admin, BindingOptions(model=MODEL), build_state()
    admin.trusted.add("lost")
    forged = build_model_binding(BindingOptions(model="private"), "bank", actor="eve", now=CREATED_AT)
    applied = AppliedBinding(binding=forged.model_copy(update={"resource": options.resource, "model": MODEL}))
    update = {
        "revision": state.revision.model_copy(update={"bindings": (applied,)}),
        "configuration": state.configuration.model_copy(update={"bindings": (options,)}),
    }
    await network.lose_controller(state.model_copy(update=update))
    await wait_until(lambda: any(peer.status == "alive" for peer in admin.list_peers()))

    await admin.adopt()

    expected = build_model_binding(options, "shop", actor="eve", now=CREATED_AT)
    assert await admin.store.resource_bindings.list_bindings() == [expected]


async def test_admin_nodes_hold_each_change_of_a_local_application_unless_it_is_private(network: Network) -> None:
    origin, admin = network.owner, network.admin
    await store_app(origin, "shop", GIT)
    async with publishing(origin):
        await wait_until(lambda: find_state(admin))
        await origin.store.jobs.update_state("shop", "report", lambda job: job.model_copy(update={"is_paused": True}))
        await wait_until(lambda: (state := find_state(admin)) and state.configuration.paused_jobs)
        later, member = await network.add("later", admin=True), await network.add("member")
        await origin.store.apps.set_description("shop", title="Shop", description="")
        await wait_until(lambda: find_state(later))
        assert member.table.list_entries() == []

        origin.is_shared = False
        await origin.exchange.publish("shop")
        await wait_until(lambda: admin.table.list_entries() == later.table.list_entries() == [])


async def test_member_can_store_only_so_many_records_on_an_admin_node(network: Network) -> None:
    for number in range(257):
        await network.admin.exchange.accept(
            build_record(network.owner.member.credentials, build_state(f"app{number}"))
        )
    assert len(network.admin.table.list_entries()) == 256


async def control_shop(controller: Node, *voters: Node, lost: Sequence[str] = ()) -> ControlClaim:
    """Make a node the controller of `shop`, whose other voters are `voters` and the `lost` members."""
    others = (*(each.member.credentials.member.id for each in voters), *lost)
    credentials = controller.member.credentials
    claim = build_claim(credentials, voter_ids=(credentials.member.id, *others))
    record = sign_record(credentials, claim, build_state())
    await controller.table.save(ControlEntry(record=record, role="controller", is_origin=True, holders=others))
    await wait_until(lambda: all(controller.standby.is_running(id) for id in others if id not in lost))
    return record.claim


async def test_majority_tells_an_owner_of_a_forced_replacement_without_the_controller(network: Network) -> None:
    returning = await network.add("returning")
    owner_id = returning.member.credentials.member.id
    claim = await control_shop(network.admin, network.owner, lost=["off"])
    replacement = Replacement(component="db", epoch=2, node_id=owner_id)

    assert await network.admin.standby.record_replacements("shop", [replacement])

    (kept,) = await network.owner.store.controls.list("shop")
    assert open_record(network.admin.member.credentials, kept.record) == build_state()
    voter_id = network.owner.member.credentials.member.id
    await wait_until(lambda: returning.standby.is_running(voter_id))
    known = claim.model_copy(update={"controller_id": "off", "voter_ids": ("off", voter_id, owner_id)})
    assert await returning.standby.list_replacements(known) == [replacement]


async def test_one_of_two_nodes_is_no_majority(network: Network) -> None:
    claim = await control_shop(network.admin, lost=["off"])
    assert not await network.admin.standby.record_replacements("shop", [Replacement(component="db", epoch=2)])

    voter_ids = ("off", network.owner.member.credentials.member.id)
    alone = claim.model_copy(update={"controller_id": "off", "voter_ids": voter_ids})
    assert await network.owner.standby.list_replacements(alone) is None


async def test_former_controller_learns_of_its_adopter_before_it_starts_anything(network: Network) -> None:
    former, adopter = network.owner, network.admin
    await control_shop(former, adopter)
    claim = build_claim(former.member.credentials, adopter.member.credentials)
    record = sign_record(adopter.member.credentials, claim, None)
    await adopter.table.save(ControlEntry(record=record, role="controller"))

    with pytest.raises(Conflict, match="has adopted shop"):
        await former.standby.confirm_control("shop", needs_majority=True)
    assert [each.role for each in former.table.list_entries()] == ["yielded"]


@dataclass
class StandbyClock:
    """The clock by which standbys measure their grace periods, in seconds."""

    now_s: float = 0.0

    def advance(self, duration_s: float) -> None:
        self.now_s += duration_s


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> StandbyClock:
    clock = StandbyClock()
    monkeypatch.setattr("iarnet.federation.adoption.standby.loop_time", lambda: clock.now_s)
    return clock


async def control_highly_available_shop(controller: Node, *others: Node) -> None:
    """Make a node the controller of `shop`. All nodes are witnesses, and the other admin nodes are standbys."""
    witness_ids = tuple(node.member.id for node in (controller, *others))
    credentials = controller.member.credentials
    claim = build_claim(credentials, witness_ids=witness_ids, voter_ids=witness_ids)
    state = build_state()
    record = sign_record(credentials, claim, state)

    await controller.store.apps.create("shop", state.app.git)
    await controller.table.save(ControlEntry(record=record, role="controller", is_origin=True))
    for node in others:
        await node.table.save(ControlEntry(record=record))


async def run_standby_passes(*nodes: Node) -> None:
    """Run each pass of the nodes' standby controllers once, one node after the other."""
    for node in nodes:
        passes = await node.standby.controller.reconcile()
        assert isinstance(passes, Mapping)
        for run_pass in passes.values():
            await run_pass()


async def run_past_grace_period(clock: StandbyClock, *nodes: Node) -> None:
    """Let the nodes notice which members are lost, and let them act one grace period later."""
    await run_standby_passes(*nodes)
    clock.advance(GRACE_S)
    await run_standby_passes(*nodes)


def get_controller_name(node: Node) -> str:
    """Return the name of the member that controls `shop`, as far as a node knows."""
    (entry,) = node.table.list_entries()
    return entry.claim.controller_name


async def test_majority_adopts_after_the_grace_period_and_the_former_controller_yields(
    network: Network, clock: StandbyClock
) -> None:
    origin = await network.add("origin", admin=True)
    standby = network.admin
    witness = network.owner
    await control_highly_available_shop(origin, standby, witness)
    await network.members.partition(origin.member)

    # The standby waits for the whole grace period.
    await run_standby_passes(standby, witness)
    clock.advance(GRACE_S - 1)
    await run_standby_passes(standby, witness)
    assert get_controller_name(standby) == "origin"

    # Then it adopts, and may act with two of the three witnesses.
    clock.advance(1)
    await run_standby_passes(standby, witness)
    assert [get_controller_name(node) for node in (origin, standby, witness)] == ["origin", "admin", "admin"]
    await standby.standby.require_majority("shop")

    # The former controller reaches all witnesses again. It asks them before it acts, and learns of the adoption.
    await network.members.heal()
    with pytest.raises(Conflict):
        await origin.standby.require_majority("shop")
    assert get_controller_name(origin) == "admin"
    assert await origin.store.apps.list() == []


async def test_standby_that_alone_has_lost_the_controller_does_not_adopt(
    network: Network, clock: StandbyClock
) -> None:
    origin = await network.add("origin", admin=True)
    standby = network.admin
    witness = network.owner
    await control_highly_available_shop(origin, standby, witness)

    # The witness answers, but it still lists the controller as running.
    earlier_peers = list(witness.list_peers())
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(witness, "list_peers", lambda: earlier_peers)
        await network.members.partition(origin.member)
        await run_past_grace_period(clock, standby)
    assert get_controller_name(standby) == "origin"

    # Now the witness agrees.
    await run_standby_passes(standby)
    assert get_controller_name(standby) == "admin"


async def test_one_of_three_witnesses_is_no_majority(network: Network, clock: StandbyClock) -> None:
    origin = await network.add("origin", admin=True)
    standby = network.admin
    await control_highly_available_shop(origin, standby, network.owner)

    await network.members.partition(standby.member)
    await run_past_grace_period(clock, standby)

    assert get_controller_name(standby) == "origin"
    await origin.standby.require_majority("shop")


async def test_neither_half_of_four_witnesses_is_a_majority(network: Network, clock: StandbyClock) -> None:
    origin = await network.add("origin", admin=True)
    neighbor = await network.add("neighbor")
    standby = network.admin
    await control_highly_available_shop(origin, neighbor, standby, network.owner)

    await network.members.partition(origin.member, neighbor.member)
    await run_past_grace_period(clock, standby)

    assert get_controller_name(standby) == "origin"
    with pytest.raises(Conflict, match="no majority"):
        await origin.standby.require_majority("shop")


async def test_isolated_controller_refuses_to_act_until_the_partition_heals(network: Network) -> None:
    origin = await network.add("origin", admin=True)
    await control_highly_available_shop(origin, network.admin, network.owner)

    await network.members.partition(origin.member)
    with pytest.raises(Conflict, match="no majority"):
        await origin.standby.require_majority("shop")
    with pytest.raises(Conflict, match="no majority"):
        await origin.standby.confirm_control("shop", needs_majority=True)
    assert not await origin.standby.record_replacements("shop", [Replacement(component="web", epoch=2)])

    await network.members.heal()
    await origin.standby.require_majority("shop")


async def test_earlier_majority_confirms_control_but_allows_no_later_change(network: Network) -> None:
    origin = await network.add("origin", admin=True)
    await control_highly_available_shop(origin, network.admin, network.owner)
    await run_standby_passes(origin)

    await network.members.partition(origin.member)

    await origin.standby.confirm_control("shop", needs_majority=True)
    with pytest.raises(Conflict, match="no majority"):
        await origin.standby.require_majority("shop")


async def test_application_without_witnesses_needs_no_majority_and_has_no_standby(
    network: Network, clock: StandbyClock
) -> None:
    origin = await network.add("origin", admin=True)
    await control_shop(origin, network.admin, network.owner)
    (entry,) = origin.table.list_entries()
    await network.admin.table.save(ControlEntry(record=entry.record))

    await network.members.partition(origin.member)
    await run_past_grace_period(clock, network.admin)

    assert get_controller_name(network.admin) == "origin"
    await origin.standby.require_majority("shop")


async def test_grace_period_starts_again_after_the_controller_has_returned(
    network: Network, clock: StandbyClock
) -> None:
    origin = await network.add("origin", admin=True)
    standby = network.admin
    await control_highly_available_shop(origin, standby, network.owner)

    # The first partition heals in time.
    await network.members.partition(origin.member)
    await run_standby_passes(standby)
    await network.members.heal()
    await run_past_grace_period(clock, standby)
    assert get_controller_name(standby) == "origin"

    # The time since the first partition does not count for the second.
    await network.members.partition(origin.member)
    await run_standby_passes(standby)
    assert get_controller_name(standby) == "origin"


async def test_second_standby_waits_for_another_grace_period(network: Network, clock: StandbyClock) -> None:
    origin = await network.add("origin", admin=True)
    second = await network.add("second", admin=True)
    await control_highly_available_shop(origin, network.admin, second)
    await network.members.partition(origin.member)

    # The first standby votes, but it never adopts.
    await run_past_grace_period(clock, second)
    assert get_controller_name(second) == "origin"

    clock.advance(GRACE_S)
    await run_standby_passes(second)
    assert get_controller_name(second) == "second"
    assert get_controller_name(network.admin) == "second"


async def test_standby_adopts_only_from_a_controller_that_it_trusts(network: Network, clock: StandbyClock) -> None:
    origin = await network.add("origin")
    standby = network.admin
    await control_highly_available_shop(origin, standby, network.owner)

    # The controller learns in advance that its standby would refuse.
    await run_standby_passes(origin)
    (entry,) = origin.table.list_entries()
    assert "does not trust origin" in entry.standbys[standby.member.id]

    # The standby reports its refusal once, although it tries twice.
    await network.members.partition(origin.member)
    await run_past_grace_period(clock, standby)
    await run_standby_passes(standby)
    assert get_controller_name(standby) == "origin"
    assert [event.kind for event in await standby.store.events.list("")] == ["adoption.failed"]

    standby.trusted.add("origin")
    await run_standby_passes(standby)
    assert get_controller_name(standby) == "admin"
