"""Planning the changes that make an application's settings match its `iarnet.yaml`."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from iarnet.analysis.declarations.settings import FILE_NAMES, SettingsFile, read_settings_file
from iarnet.analysis.repo_files import CachedRepoFiles
from iarnet.apps.prepare.revisions import RevisionResolver
from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.apps.settings.applier import build_audit_entry
from iarnet.apps.settings.checks import SettingsChecker, locate_errors
from iarnet.apps.settings.diff import (
    build_change,
    compute_digest,
    diff_settings,
    keep_setting,
    list_change_actions,
    list_overridden_keys,
)
from iarnet.data.configuration.reader import read_configuration
from iarnet.data.configuration.writer import ConfigurationWriter
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.changes import find_resource_app
from iarnet.errors import Forbidden, IarnetError, InvalidInput
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import App
from iarnet.models.app_configuration import parse_entry
from iarnet.models.base import Value
from iarnet.models.domains import Domain, DomainSpec
from iarnet.models.firewall import FirewallRule, FirewallRuleSpec
from iarnet.models.resource_binding import BindingOptions, ResourceBinding
from iarnet.models.setting_change import SettingChange
from iarnet.models.traffic import Route, RouteSpec
from iarnet.planning.override_merge import merge_overrides
from iarnet.sources.base import SourceStore
from iarnet.sources.url import is_full_sha
from iarnet.store.base import Clock, Store

# Whoever scales, restarts, sets a variable or rolls back lends no permission to the file.
_APPLYING_CAUSES = ("deploy", "retry", "start")


@dataclass(frozen=True)
class SettingsPlan:
    """The changes of settings, and the state after them, for which the instances are planned.

    `declared` is the next `App.declared`. It and `bindings` are None if they stay as they are stored.
    """

    snapshot: AppStateSnapshot
    changes: tuple[SettingChange, ...] = ()
    declared: dict[str, str] | None = None
    bindings: tuple[ResourceBinding, ...] | None = None


@dataclass(frozen=True, kw_only=True)
class SettingsPlanner:
    """Compares the file of a commit with the store. It writes only the audit records of refusals."""

    store: Store
    sources: SourceStore
    catalog: ResourceCatalog
    revisions: RevisionResolver
    clock: Clock
    has_gateway: bool

    async def plan(self, prepare: PrepareChangeInput, snapshot: AppStateSnapshot) -> SettingsPlan:
        """Return the changes of a deployment. Only the deployment of a commit has any.

        Raises:
            Forbidden: A new, changed or removed entry needs a permission that the caller lacks.
            IarnetError: The API would refuse an entry. The location is the entry's line.
        """
        request = prepare.request
        if request.cause == "rollback" and request.revision and not prepare.compensation:
            return SettingsPlan(snapshot, await self._list_unreverted(request.app, request.revision))
        if prepare.kind != "deploy" or request.revision is not None or request.cause not in _APPLYING_CAUSES:
            return SettingsPlan(snapshot)
        app = await self.store.apps.get(request.app)
        adoption = next((each for each in await self.store.controls.list(app.name) if each.is_adopted_here), None)
        file = None
        try:
            file = await self._read_file(app, prepare.commit)
        except IarnetError:
            # An adopter may not reach the source of the running commit, whose settings it has already.
            if adoption and prepare.commit == app.commit:
                return SettingsPlan(snapshot)
            raise
        kept = tuple(list_overridden_keys(file.document, merge_overrides(app.settings, request))) if file else ()
        entries, locations = (file.entries, file.locations) if file else ({}, {})
        if not (entries or app.declared):
            return SettingsPlan(snapshot, kept)
        link = await self.store.environments.find(app.name)
        if base := link.base if link else adoption and adoption.environment_of:
            reason = f"It applies only to {base}, not to its environments and previews."
            return SettingsPlan(snapshot, (*(keep_setting(key, reason, locations[key]) for key in entries), *kept))
        plan = await self._plan_entries(prepare, snapshot, app, entries, locations)
        return replace(plan, changes=(*plan.changes, *kept))

    async def _list_unreverted(self, name: str, number: int) -> tuple[SettingChange, ...]:
        """Name the entries of a revision's file that the running commit has changed or removed."""
        app, target = await self.store.apps.get(name), await self.store.revisions.get(name, number)
        if not (target and app.commit) or target.commit == app.commit or await self.store.environments.find(name):
            return ()
        reason = "A rollback does not restore it. To do so, deploy the earlier file."
        with suppress(IarnetError):  # a note must not keep a rollback from finishing
            if (old := await self._read_file(app, target.commit)) and old.entries:
                running = await self._read_file(app, app.commit)
                keys = (key for key, each in old.entries.items() if not running or running.entries.get(key) != each)
                return tuple(keep_setting(key, reason, old.locations[key]) for key in keys)
        return ()

    async def _read_file(self, app: App, commit: str) -> SettingsFile | None:
        if app.git.declaration or (source := await self.store.revisions.get_source(app.name, commit)) is None:
            return None
        tree = await self.sources.tree(app.name, source.tree)
        return read_settings_file(CachedRepoFiles(tree.subtree(source.git.subdir) if source.git.subdir else tree))

    async def _plan_entries(
        self,
        prepare: PrepareChangeInput,
        snapshot: AppStateSnapshot,
        app: App,
        entries: Mapping[str, Value],
        locations: Mapping[str, str],
    ) -> SettingsPlan:
        checker = await self._create_checker(prepare, app)
        actual = (await read_configuration(self.store, app.name, entries)).list_entries()
        wanted, lines = await _resolve_entries(checker, entries, locations, actual)
        changes = await self._list_changes(prepare, app, wanted, actual)
        changes = [each.model_copy(update={"location": lines.get(each.key, FILE_NAMES[0])}) for each in changes]
        effective = [each for each in changes if each.action != "keep"]
        await self._authorize(prepare, app, effective)
        result = actual | {each.key: parse_entry(each.key, each.after) for each in effective}
        new = tuple(each.name for each in effective if (each.section, each.action) == ("resources", "create"))
        snapshot = _with_entries(replace(snapshot, new_resources=new), checker.writer, result)
        for change in effective:
            if entry := result[change.key]:
                with locate_errors(change.key, change.location):
                    await checker.check(change.name, entry, domains=snapshot.domains, routes=snapshot.routes)
        bindings = await self._plan_bindings(checker, effective, entries)
        declared = {key: compute_digest(entry) for key, entry in wanted.items()}
        is_recorded = declared == app.declared and not effective
        return SettingsPlan(snapshot, tuple(changes), None if is_recorded else declared, bindings)

    async def _create_checker(self, prepare: PrepareChangeInput, app: App) -> SettingsChecker:
        revision = await self.revisions.draft(app, prepare)
        writer = ConfigurationWriter(
            store=self.store,
            catalog=self.catalog,
            app=app.name,
            project=app.project,
            actor=prepare.deployment.actor,
            now=self.clock(),
        )
        components = {each.name: each for each in revision.components}
        return SettingsChecker(
            writer=writer, app=app, revision=revision, components=components, has_gateway=self.has_gateway
        )

    async def _list_changes(
        self, prepare: PrepareChangeInput, app: App, wanted: Mapping[str, Value], actual: Mapping[str, Value]
    ) -> list[SettingChange]:
        changes = {c.key: c for c in diff_settings(wanted, actual, app.declared, prepare.request.denied_actions)}
        for key in (key for key in wanted if key.startswith("resources.") and key not in changes):
            started = await find_resource_app(self.store, key.partition(".")[2])
            if not (started and started.revision):  # its creation has failed
                changes = {key: build_change(key, None, wanted[key])} | changes
        if (push := changes.get("push")) and push.after is not None:
            if is_full_sha(app.git.ref):
                changes["push"] = keep_setting("push", f"{app.name} is pinned to a commit, which no push can change.")
            elif push.after.get("webhook", True) and (push.before is None or not push.before.get("webhook", True)):
                poll = f" --poll {interval}" if (interval := push.after.get("poll_interval_s")) else ""
                command = f"iarnet deployments on-push set {app.name} --rotate-secret"
                reason = f"Get the webhook's URL and secret with `{command}{poll}`."
                changes["push"] = push.model_copy(update={"reason": f"{push.reason} {reason}".strip()})
        return [*changes.values()]

    async def _authorize(self, prepare: PrepareChangeInput, app: App, changes: Sequence[SettingChange]) -> None:
        for change in changes:
            for action in (each for each in list_change_actions(change) if each in prepare.request.denied_actions):
                if not prepare.dry_run:
                    entry = build_audit_entry(prepare.deployment, app.project, change, self.clock())
                    await self.store.audit.enqueue(entry.model_copy(update={"action": action, "outcome": "denied"}))
                raise Forbidden(
                    f"To {change.action} {change.key}, the deployment needs the permission {action}.",
                    where=change.location,
                    hint=f"Ask someone who has it to review `iarnet plan {app.name}` and deploy this commit. "
                    "Automatic deployments have the permissions of a deployer.",
                )
            if prepare.request.components:
                message = f"A deployment of some components cannot {change.action} {change.key}."
                raise InvalidInput(message, where=change.location, hint=f"Deploy all: `iarnet deploy {app.name}`.")

    async def _plan_bindings(
        self, checker: SettingsChecker, changes: Sequence[SettingChange], entries: Mapping[str, Value]
    ) -> tuple[ResourceBinding, ...]:
        changed = {each.name: each for each in changes if each.section == "bindings"}
        stored = await self.store.resource_bindings.list_bindings(checker.app.name)
        bindings = [each for each in stored if each.resource not in changed]
        for name, change in changed.items():
            if isinstance(options := entries.get(change.key), BindingOptions):
                with locate_errors(change.key, change.location):
                    bindings.append(await checker.build_binding(options, entries.get(f"resources.{name}"), bindings))
        return tuple(sorted(bindings, key=lambda each: each.resource))


async def _resolve_entries(
    checker: SettingsChecker, entries: Mapping[str, Value], locations: Mapping[str, str], actual: Mapping[str, Value]
) -> tuple[dict[str, Value], dict[str, str]]:
    """Return the entries as they would be stored, and their locations. A rule's key includes its resolved port."""
    wanted, lines = {}, {}
    for key, entry in entries.items():
        with locate_errors(key, locations[key]):
            resolved = checker.resolve(entry, actual.get(key))
            if key.startswith("resources."):
                await checker.require_unshared(key)
        stored = f"firewall_rules.{resolved.derive_id()}" if isinstance(resolved, FirewallRuleSpec) else key
        wanted[stored], lines[stored] = resolved, locations[key]
    return wanted, lines


def _with_entries(
    snapshot: AppStateSnapshot, writer: ConfigurationWriter, entries: Mapping[str, Value | None]
) -> AppStateSnapshot:
    domains, routes = [], []
    rules: list[FirewallRule] = []
    for key, entry in sorted(entries.items()):
        if isinstance(entry, DomainSpec):
            domains.append(Domain(**dict(entry), app=writer.app))
        elif isinstance(entry, RouteSpec):
            routes.append(Route(**dict(entry), id=key.partition(".")[2], app=writer.app))
        elif isinstance(entry, FirewallRuleSpec):
            rules.append(writer.build_rule(entry))
    return replace(snapshot, domains=tuple(domains), routes=tuple(routes), firewall_rules=tuple(rules))
