"""The settings in `iarnet.yaml`, from a Git repository to the store."""

from collections.abc import AsyncIterator
from contextlib import aclosing
from pathlib import Path
from typing import Any

import pytest

from iarnet.analysis.yaml_export import export_settings
from iarnet.apps.prepare.snapshot import load_app_snapshot
from iarnet.apps.settings.applier import SettingsApplier
from iarnet.apps.settings.planner import SettingsPlanner
from iarnet.data.configuration.reader import read_configuration
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_resource
from iarnet.errors import Forbidden, IarnetError, InvalidInput, StaleEpoch
from iarnet.models.activity_io import ApplySettingsInput
from iarnet.models.alert_rule import AlertRule, EventCondition
from iarnet.models.domains import Domain
from iarnet.models.environment import PreviewPolicy
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.setting_change import SETTING_ACTIONS
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import ChangeRequest
from iarnet.secrets.base import webhook_secret_name
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from tests.support.node.repository import repository
from tests.support.stores import new_store
from tests.unit.activities.test_planning import OWNER, PlanningHarness, clock

COMPONENTS = "components: {web: {image: nginx, ports: 80, replicas: 2}}\n"
DOMAIN = "domains: [{host: shop.example.org, component: web}]\n"
SECTIONS = [
    ("resource.bind", "bindings: [{resource: legacy}]\n"),
    ("traffic.write", DOMAIN),
    ("traffic.write", "routes: {beta: {component: web, path: /beta, to: [{component: web}]}}\n"),
    ("firewall.write", "firewall_rules: [{kind: allow-app, source_app: blog, component: web}]\n"),
    ("app.operate", "autoscalers: {web: {max_replicas: 4, cpu_percent: 70}}\n"),
    ("alert.manage", "alert_rules: {slow: {condition: {type: threshold, metric: p95_s, above: 1}}}\n"),
    ("backup.manage", "backup_schedule: {every_hours: 6, retention: {monthly: 12}}\n"),
    ("app.deploy", "push: {}\n"),
    ("traffic.write", "previews: {pull_requests: true}\n"),
]
EVERYTHING = "".join(text for _, text in SECTIONS)


class Shop(PlanningHarness):
    def __init__(self, store: SqlStore, directory: Path) -> None:
        super().__init__(store, directory)
        self.source = repository(directory / "shop", iarnet_DOT_yaml=COMPONENTS)
        self.watched: set[str] = set()
        shared: dict[str, Any] = {"store": store, "catalog": ResourceCatalog(), "clock": clock}
        self.planner = SettingsPlanner(**shared, sources=self.sources, revisions=self.resolver, has_gateway=True)
        self.applier = SettingsApplier(
            **shared, secrets=self.secrets, gateway=NoopGateway(), watch_certificate=self._watch
        )

    async def apply(self, text: str, **fields: Any) -> dict[str, str]:
        """Commit the settings and apply them twice, as a retried activity would. Return each action and reason."""
        self.source.write("iarnet.yaml", f"{COMPONENTS}{text}\n# {clock()}").commit()
        await self.import_and_analyze(self.source)
        prepare = await self.begin(ChangeRequest(app="shop", **fields))
        plan = await self.planner.plan(prepare, await load_app_snapshot(self.store, self.registry, OWNER, "shop"))
        changes = tuple(each for each in plan.changes if each.action != "keep")
        self.last = ApplySettingsInput(deployment=prepare.deployment, changes=changes, declared=plan.declared)
        for _ in range(2):
            await self.applier.apply(self.last)
        return {each.key: f"{each.action} {each.reason}".strip() for each in plan.changes}

    async def read(self) -> dict[str, Any]:
        return (await read_configuration(self.store, "shop")).list_entries()

    async def _watch(self, host: str) -> None:
        self.watched.add(host)


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[Shop]:
    async with aclosing(await new_store(tmp_path / "iarnet.db", clock)) as store:
        git, url = GitSource(url="https://git.example.org/other.git"), "postgresql://app@db.example.org/app"
        await store.projects.create("blue")
        await store.apps.create("blog", git)
        await store.apps.create("bank", git, project="blue")
        await store.apps.set_declared("blog", {"resources.posts": "digest"}, 0)
        await store.domains.put(Domain(host="*.bank.org", app="bank", component="web"))
        await store.domains.put(Domain(host="blog.org", app="blog", component="web"))
        await store.alerts.save_rule(
            AlertRule(name="all", project="default", condition=EventCondition(type="event", events=("*",)))
        )
        await store.resources.create(
            ManagedResource(name="legacy", kind="external", type="postgres", url=url, created_at=clock())
        )
        for name, project in (("vault", "blue"), ("posts", "default")):
            await store.resources.create(
                build_resource(ResourceCatalog(), name, "postgres", {}, project=project, actor="ann", now=clock())
            )
        yield Shop(store, tmp_path)


async def test_every_section_is_applied_once_and_exported(shop: Shop) -> None:
    assert len(await shop.apply(EVERYTHING)) == len(await shop.read()) == len(SECTIONS)
    assert shop.watched == {"shop.example.org"}
    assert await shop.secrets.get(webhook_secret_name("shop"))
    assert await shop.apply(EVERYTHING, denied_actions=tuple(SETTING_ACTIONS)) == {}
    exported, notes = export_settings(await read_configuration(shop.store, "shop"))
    assert await shop.apply(exported) == {}
    assert "create the resource legacy first" in notes[0]


async def test_removed_lines_delete_no_data_and_nothing_from_commands(shop: Shop) -> None:
    await shop.apply(f"{EVERYTHING}resources: {{main: {{type: postgres}}}}")
    await shop.store.domains.put(Domain(host="own.org", app="shop", component="web"))
    before = await shop.read()
    assert (await shop.apply("backup_schedule: {}"))["resources.main"].startswith("keep")
    assert (await shop.read())["backup_schedule"] == before["backup_schedule"]
    await shop.apply("")
    disabled = before["backup_schedule"].model_copy(update={"enabled": False})
    assert await shop.read() == {"domains.own.org": before["domains.own.org"], "backup_schedule": disabled}
    assert not (await shop.store.resources.get("main")).is_deleting
    assert (
        "deletes older backups" in (await shop.apply("backup_schedule: {retention: {daily: 1}}"))["backup_schedule"]
    )
    assert (await shop.read())["backup_schedule"].retention.monthly == 12


async def test_revert_restores_the_settings_unless_it_is_superseded(shop: Shop) -> None:
    await shop.apply(EVERYTHING)
    before, first = await shop.read(), shop.last
    await shop.apply(DOMAIN.replace("shop.", "new.") + "bindings: [{resource: legacy, prefix: OLD_}]")
    for _ in range(2):
        await shop.applier.revert(shop.last)
    with pytest.raises(StaleEpoch):
        await shop.applier.revert(first)
    assert await shop.read() == before


@pytest.mark.parametrize(("action", "text"), SECTIONS)
async def test_adding_and_removing_need_the_permission_of_the_route(shop: Shop, action: str, text: str) -> None:
    with pytest.raises(Forbidden, match=action) as refusal:
        await shop.apply(text, denied_actions=(action,))
    assert (refusal.value.where, await shop.read()) == ("iarnet.yaml:2", {})
    await shop.apply(text)
    with pytest.raises(Forbidden, match=action):
        await shop.apply("", denied_actions=(action,))


async def test_resources_and_copies_of_their_data_need_permissions(shop: Shop) -> None:
    with pytest.raises(Forbidden):
        await shop.apply("previews: {databases: backup}", denied_actions=("backup.restore",))
    with pytest.raises(Forbidden):
        await shop.apply("resources: {main: {type: postgres}}", denied_actions=("resource.create",))
    await shop.apply("resources: {main: {type: postgres}}")
    with pytest.raises(Forbidden):
        await shop.apply(
            "resources: {main: {type: postgres, settings: {memory: 2Gi}}}", denied_actions=("resource.configure",)
        )


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("bindings: [{resource: vault}]", "'vault' not found"),
        ("resources: {vault: {type: postgres}}", "name is taken"),
        ("resources: {posts: {type: postgres}}", "blog already declares"),
        ("resources: {far: {type: external}}", "cannot declare"),
        ("resources: {smol: {type: ollama}}", "cannot declare a model server"),
        ("domains: [{host: blog.org, component: web}]", "already used"),
        ("domains: [{host: login.bank.org, component: web}]", "project"),
        ("domains: [{host: a.org, component: web, redirect_to: a.org}]", "loop"),
        ("domains: [{host: a.org, component: wbe}]", "Unknown component"),
        ("firewall_rules: [{kind: allow-app, source_app: bank, component: web}]", "no application bank"),
        ("alert_rules: {all: {enabled: false, condition: {type: event, events: ['*']}}}", "another rule"),
        ("backup_schedule: {target: offsite}", "offsite"),
    ],
)
async def test_refused_entry_has_its_line_and_changes_nothing(shop: Shop, text: str, message: str) -> None:
    with pytest.raises(IarnetError, match=message) as refusal:
        await shop.apply(f"autoscalers: {{web: {{max_replicas: 4, cpu_percent: 70}}}}\n{text}")
    assert (refusal.value.where, await shop.read()) == ("iarnet.yaml:3", {})
    assert (await shop.store.apps.get("shop")).declared == {}


async def test_plan_says_whether_the_file_or_a_command_applies(shop: Shop) -> None:
    await shop.apply(DOMAIN)
    key, changed = (
        "domains.shop.example.org",
        Domain(host="shop.example.org", app="shop", component="web", port=80, allow_http=True),
    )
    await shop.store.domains.put(changed)
    assert (await shop.apply(DOMAIN, denied_actions=("traffic.write",)))[key].startswith("keep A command's change")
    assert (await shop.read())[key].allow_http
    assert (await shop.apply(DOMAIN))[key].startswith("update The file applies")
    assert not (await shop.read())[key].allow_http
    await shop.store.domains.put(changed)
    found = await shop.apply("", settings={"web.replicas": "3"})
    assert "what a command has set applies" in found[key]
    assert "The override web.replicas applies" in found["components.web.replicas"]


async def test_what_only_commands_can_set_survives_an_export(shop: Shop) -> None:
    await shop.apply("")
    for host in ("a.org", "*.a.org"):
        await shop.store.domains.put(Domain(host=host, app="shop", component="web", port=80, certificate="uploaded"))
    await shop.store.environments.set_policy(
        "shop", PreviewPolicy(limit=2, repositories=("https://git.example.org/lib",))
    )
    exported, notes = export_settings(await read_configuration(shop.store, "shop"))
    assert (await shop.apply(exported), len(notes)) == ({}, 3)
    await shop.apply("")
    assert {"domains.a.org", "domains.*.a.org"} <= (await shop.read()).keys()


async def test_only_the_deployment_of_a_whole_commit_applies_the_file(shop: Shop) -> None:
    for cause in ("configure", "heal", "recover", "migrate", "rollback", "scale"):
        assert await shop.apply(DOMAIN, cause=cause) == {}
    assert await shop.apply(DOMAIN, cause="retry", revision=1) == {}
    with pytest.raises(InvalidInput, match="some components"):
        await shop.apply(DOMAIN, components=("web",))
