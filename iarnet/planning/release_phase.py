"""Selection of the migrations, release commands and setup commands that a change runs (decision 0284)."""

import re
import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from iarnet.models.app import JobHistory, Revision
from iarnet.models.component import Component
from iarnet.models.hashing import compute_hash
from iarnet.models.plan import WARNING_PREFIX, Operation
from iarnet.models.release_phase import ReleaseStep, StepKind, format_history_key
from iarnet.models.variables import format_variable_key
from iarnet.models.volume import VolumeRecord
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.data_location import is_volume_of

_REPEATING_CAUSES = ("rollback", "rollout", "restart", "heal", "recover", "migrate", "autoscale")
"""Causes that start a revision which has run before."""
_URL_HOST = re.compile(r"([\w+:]{1,40})://(?:[^/]*@)?(\[[^\]]*\]|[^/:?;,]*)")
_SQL_SCHEME = re.compile(r"(?i)postg|pgsql|mysql|mariadb|trilogy|mssql|sqlserver|oracle|cockroach|libsql|ecto")
_HOST_VARIABLE = re.compile(r"(?:^|_)(DB|DATABASE|PG|POSTGRES(QL)?|MYSQL|MARIADB|SQL|RDS)_*(HOST(NAME)?|SERVER)$")
_LOCAL_HOSTS = ("", "localhost", "127.0.0.1", "[::1]")
_CHECKS = {
    "manage.py migrate --noinput": "manage.py migrate --check",
    "prisma migrate deploy": "prisma migrate status",
}
_INTERACTIVE = re.compile(r"createsuperuser")
_MIGRATION = re.compile(r"migrat|upgrade")


@dataclass(frozen=True)
class ReleasePlanner:
    """Decides which commands of a revision's release phases are due.

    Attributes:
        previous: The revision that ran last.
        histories: What has run, by `format_history_key`.
        volumes: The application's volumes, or None if the change brings them along.
        external: The result of `find_external_database`, by component.
        has_new_resources: The change has created all bound resources.
    """

    request: ChangeRequest
    revision: Revision
    previous: Revision | None
    epoch: int
    histories: Mapping[str, JobHistory] = field(default_factory=dict)
    volumes: Sequence[VolumeRecord] | None = ()
    external: Mapping[str, str] = field(default_factory=dict)
    has_new_resources: bool = False

    def select_steps(
        self, operations: Sequence[Operation], names: Collection[str]
    ) -> tuple[dict[str, tuple[ReleaseStep, ...]], list[str]]:
        """Return the steps that are due for the named components, by component, and notes for the user."""
        steps, notes = {}, []
        for component in (c for c in self.revision.components if c.name in names):
            selected = [*self._select(component, self._find_empty_stores(component, operations))]
            notes += [each for each in selected if isinstance(each, str)]
            if due := tuple(each for each in selected if isinstance(each, ReleaseStep)):
                steps[component.name] = due
                notes += [f"{component.name} first runs {describe_step(step)}" for step in due]
        return steps, notes

    def _select(self, component: Component, is_empty: Sequence[bool]) -> Iterator[ReleaseStep | str]:
        release, name, external = component.release, component.name, self.external.get(component.name)
        deploy = f"iarnet deploy {self.revision.app} --set"
        version = _compute_version(self.revision, component)
        if release.migration and release.migrate != "never" and self._is_due(component, "migration", is_empty):
            if external and release.migrate == "internal":
                warning = (
                    f"{WARNING_PREFIX}{name} uses an external database ({external}), so pending migrations are not "
                    f"applied. To run `{format_command(release.migration)}` on it with each new revision, run "
                    f"`{deploy} {name}.release_command=auto`."
                )
                check = self._build_step(component, "check", _convert_to_check(release.migration), version)
                yield check.model_copy(update={"warning": warning}) if check.command else warning
            else:
                yield self._build_step(component, "migration", release.migration, version)
        if release.command and self._is_due(component, "release", is_empty):
            yield self._build_step(component, "release", release.command, version)
        if release.setup:
            yield from self._select_setup(component, is_empty)
        elif not self._is_repeat and release.suggestions != _get_suggestions(self.previous, name):
            yield from (WARNING_PREFIX + each for each in _describe_suggestions(self.revision.app, component))

    def _build_step(self, component: Component, kind: StepKind, argv: tuple[str, ...], version: str) -> ReleaseStep:
        keeps = component.release.keeps_entrypoint
        return ReleaseStep(kind=kind, command=argv, version=f"{version}.{self.epoch}", keeps_entrypoint=keeps)

    @property
    def _is_repeat(self) -> bool:
        request = self.request
        is_restore = request.cause == "start" and request.revision is not None and self.previous is None
        return is_restore or request.cause in _REPEATING_CAUSES

    def _find_empty_stores(self, component: Component, operations: Sequence[Operation]) -> list[bool]:
        """Return, for each place where the component can keep its tables, whether the change starts it empty."""
        databases = _list_databases(self.revision, component)
        bound = [self.has_new_resources] if self.revision.list_bindings(component.name) else []
        external = [False] if self.external.get(component.name) else []
        has_volume = any(not volume.read_only for volume in component.volumes)
        holders = [*databases, *([component] if has_volume and not (databases or bound or external) else [])]

        def is_empty(holder: Component) -> bool:
            providers = {op.provider_id for op in operations if op.spec and op.component == holder.name}
            return (
                bool(providers)
                and self.volumes is not None
                and not any(each.provider_id in providers and is_volume_of(holder, each.key) for each in self.volumes)
            )

        return [*map(is_empty, holders), *bound, *external]

    def _is_due(self, component: Component, kind: StepKind, is_empty: Sequence[bool]) -> bool:
        history = self.histories.get(format_history_key(component.name, kind), JobHistory())
        version = _compute_version(self.revision, component)
        if any(is_empty) or self.request.run_jobs or component.name in self.request.rerun_release:
            return True
        if self._is_repeat:
            return False
        if history.last_started.startswith(version):
            if history.last_started not in history.completed:
                return True
            if self.request.cause == "retry":
                return False
        old = self.previous and self.previous.get_component(component.name)
        before = _compute_version(self.previous, old) if self.previous and old and old.replicas else ""
        schema = version.partition(".")[0]
        if self.request.revision is None and not before.startswith(schema):
            return True
        # A migration tool fails on a schema that a newer version has migrated.
        has_completed = any(each.startswith(schema) for each in history.completed)
        return version != before and not (has_completed and not history.last_started.startswith(schema))

    def _select_setup(self, component: Component, is_empty: Sequence[bool]) -> Iterator[ReleaseStep | str]:
        """Yield the setup command if it has never completed, because it may destroy existing data."""
        release, name = component.release, component.name
        history = self.histories.get(format_history_key(name, "setup"), JobHistory())
        version = compute_hash(release.setup)
        old = self.previous and self.previous.get_component(name)
        has_run = any(each.startswith(version) for each in history.completed)
        if self._is_repeat or has_run or (old and old.replicas and old.release.setup == release.setup):
            if f"{name}.setup_command" in self.request.settings and self.request.cause != "retry":
                command = _format_exec(self.revision.app, name, release.setup)
                yield f"{WARNING_PREFIX}The setup command of {name} runs only once. To run it again, use `{command}`."
            return
        if self.request.cause == "start" and self.previous is None and not all(is_empty):  # restored from a backup
            return
        # Data that precedes the application, such as kept volumes, may have been set up already.
        is_first = self.previous is None and self.revision.number == 1 and not self.histories
        if is_first and not all(is_empty) and f"{name}.setup_command" not in self.request.settings:
            yield (
                f"{WARNING_PREFIX}{name} may already have data, so its setup command does not run. To run it, use "
                f"`{_format_exec(self.revision.app, name, release.setup)}`."
            )
        else:
            yield self._build_step(component, "setup", release.setup, version)


def find_external_database(
    revision: Revision, component: Component, values: Mapping[str, str], managed: Collection[str]
) -> str:
    """Return the variable that points a component to a database that IARNet does not manage, or "".

    Args:
        revision: The component's revision.
        component: The component.
        values: Its variables, with the values of the secrets that exist.
        managed: The bound resources that IARNet manages.
    """
    local = {*_LOCAL_HOSTS, *(name for each in revision.components for name in (each.name, *each.aliases))}
    bindings = revision.list_bindings(component.name)
    bound = {v: each.resource in managed for each in bindings for v in each.list_variables()}
    overrides = revision.settings.values.keys() | revision.settings.secrets.keys()
    has_own = any(bound.values()) or bool(_list_databases(revision, component))
    for variable in component.env:
        name, host = variable.name, _parse_database_host(variable.name, values.get(variable.name, ""))
        is_set = not overrides.isdisjoint((format_variable_key(name), format_variable_key(name, component.name)))
        # Next to a database of its own, an address in the repository is usually a sample.
        is_chosen = not bound[variable] if variable in bound else is_set or not has_own
        if is_chosen and host not in local and not host.startswith(("{", "/")):
            return name
    return ""


def add_release_steps(
    operations: Sequence[Operation], revision: Revision, steps: Mapping[str, tuple[ReleaseStep, ...]]
) -> tuple[Operation, ...]:
    """Give each component's steps to its first new instance, and order the other instances around that one.

    It waits until its databases are healthy. The other replicas and the components with the same source wait for it,
    unless it depends on them.
    """
    by_id = {op.id: op for op in operations}
    for component in (c for c in revision.components if c.name in steps):
        deploys = [op for op in by_id.values() if op.kind == "deploy" and not op.is_skipped]
        own = (op for op in deploys if op.spec and op.spec.image == revision.images[component.name])
        if (first := next((op for op in own if op.component == component.name), None)) is None:
            continue
        databases = {each.name for each in _list_databases(revision, component)}
        healthy = [op.id for op in by_id.values() if op.kind == "ready" and op.component in databases]
        after = (*first.after, *(id for id in healthy if first.id not in _list_ancestors(by_id, id)))
        by_id[first.id] = first.model_copy(update={"release_steps": steps[component.name], "after": after})
        earlier = _list_ancestors(by_id, first.id)
        related = {c.name for c in revision.components if c is component or (c.build and c.root == component.root)}
        for op in (op for op in deploys if op.component in related and op.id not in earlier):
            by_id[op.id] = op.model_copy(update={"after": tuple(dict.fromkeys((*op.after, first.id)))})
    return tuple(_sort_by_prerequisites(by_id)) if steps else tuple(operations)


def add_setup_hints(operations: Iterable[Operation], revision: Revision) -> tuple[Operation, ...]:
    """Return the operations with the `failure_hint` that offers their component's documented setup command."""
    hints = {
        c.name: f"If it needs the setup that the repository describes: `iarnet retry {revision.app} --set {setting}`."
        for c in revision.components
        if not c.release.setup and (setting := _suggest_documented_setting(c))
    }
    return tuple(
        op.model_copy(update={"failure_hint": hints[op.component]}) if op.spec and op.component in hints else op
        for op in operations
    )


def suggest_schema_command(revision: Revision, component: Component, *, is_running: bool) -> str:
    """Return the remedy for a missing table. A setup command that has run is repeated in the running instance."""
    app, setting, setup = revision.app, suggest_schema_setting(revision, component), component.release.setup
    deploy = f"`iarnet deploy {app} --set {setting}`"
    if not (setup and setting.endswith("=COMMAND")):
        return f"Create the schema: {deploy}."
    if not is_running:
        return f"The setup command runs only once. Run another command that adds the table: {deploy}."
    return (
        f"The setup command runs only once, because it may delete data. To run it again, use "
        f"`iarnet backups create {app}`, then `{_format_exec(app, component.name, setup)}`, then "
        f"`iarnet deploy {app} --force-recreate`. To run another command instead, use {deploy}."
    )


def suggest_schema_setting(revision: Revision, component: Component) -> str:
    """Return the argument of `--set`, quoted for a shell, that is most likely to create a missing table."""
    release, key = component.release, f"{component.name}.release_command"
    values = {each.name: each.value or "" for each in component.env}
    values |= {name: "postgres://unknown" for name in ("DATABASE_URL",) if values.get(name) == "{secret}"}
    managed = [each.resource for each in revision.list_bindings(component.name) if each.port or each.mount]
    is_withheld = release.migrate == "internal" and find_external_database(revision, component, values, managed)
    if release.migration and (is_withheld or release.migrate == "never"):
        return f"{key}=auto"
    if not release.setup and (documented := _suggest_documented_setting(component)):
        return documented
    migration = format_command(release.migration)
    # Django creates the tables of an application without migration files only on request.
    if migration.endswith("manage.py migrate --noinput"):
        return f"{key}={shlex.quote(f'{migration} --run-syncdb')}"
    # The command that the user chooses may drop tables first, so it must not run with each revision.
    return f"{component.name}.setup_command=COMMAND"


def describe_step(step: ReleaseStep) -> str:
    """Return a phrase that names a step, such as "its release command `make db`"."""
    return f"its {step.kind} command `{format_command(step.command)}`"


def format_command(argv: Sequence[str]) -> str:
    """Return an argument vector as the text that a user would type in a shell."""
    return argv[2] if len(argv) == 3 and tuple(argv[:2]) == ("/bin/sh", "-c") else shlex.join(argv)


def _convert_to_check(migration: Sequence[str]) -> tuple[str, ...]:
    """Return the read-only command that fails if migrations are pending, or `()` if the tool has none."""
    text = format_command(migration)
    found = (text.removesuffix(old) + new for old, new in _CHECKS.items() if text.endswith(old))
    return next((("/bin/sh", "-c", check) for check in found), ())


def _list_databases(revision: Revision, component: Component) -> list[Component]:
    needed = {edge.to for edge in revision.edges if edge.from_ == component.name}
    return [each for each in revision.components if each.name in needed and each.kind == "database"]


def _compute_version(revision: Revision, component: Component) -> str:
    """Return `SCHEMA.CONFIGURATION`: a hash of the code and the database's identity, and one of the variables."""
    release = component.release
    resources = sorted(each.resource for each in revision.list_bindings(component.name))
    addresses = [v for v in component.env if _parse_database_host(v.name, v.value or "")]
    code = (revision.images[component.name], component.image_pin, release.migration, release.migrate, release.command)
    return f"{compute_hash(*code, resources, addresses)}.{compute_hash(component.env, component.volumes)}"


def _parse_database_host(name: str, value: str) -> str:
    if url := _URL_HOST.match(value):
        return url[2].lower() if _SQL_SCHEME.search(url[1]) or name == "DATABASE_URL" else ""
    return value.partition(":")[0].lower() if _HOST_VARIABLE.search(name) else ""


def _get_suggestions(revision: Revision | None, name: str) -> tuple[str, ...]:
    component = revision and revision.get_component(name)
    return component.release.suggestions if component else ()


def _describe_suggestions(app: str, component: Component) -> Iterator[str]:
    """Offer the first command as a setting, which works without a running instance, and the others with `exec`."""
    first = _find_first_suggestion(component)
    for text in component.release.suggestions:
        command = _format_exec(app, component.name, shlex.split(text) if _is_plain(text) else ("/bin/sh", "-c", text))
        if text == first:
            command = f"iarnet deploy {app} --set {_suggest_documented_setting(component)}"
        yield (
            f"{component.name}: the repository mentions the setup command `{text}`, which IARNet does not run "
            f"unasked. To run it, use `{command}`."
        )


def _is_plain(text: str) -> bool:
    return re.fullmatch(r"[\w ./:=-]+", text) is not None


def _find_first_suggestion(component: Component) -> str:
    return next((text for text in component.release.suggestions if not _INTERACTIVE.search(text)), "")


def _suggest_documented_setting(component: Component) -> str:
    text = _find_first_suggestion(component)
    is_migration = _MIGRATION.search(text) and not (component.release.command or component.release.migration)
    return text and f"{component.name}.{'release' if is_migration else 'setup'}_command={shlex.quote(text)}"


def _format_exec(app: str, component: str, argv: Sequence[str]) -> str:
    return shlex.join(("iarnet", "exec", "-a", app, component, "--", *argv))


def _list_ancestors(operations: Mapping[str, Operation], id: str) -> set[str]:
    """Return the ID of an operation and those of all that it waits for."""
    found, pending = set(), [id]
    while pending:
        if (current := pending.pop()) not in found and current in operations:
            found.add(current)
            pending += operations[current].after
    return found


def _sort_by_prerequisites(operations: Mapping[str, Operation]) -> list[Operation]:
    """Return the operations in their order, except that each follows those it waits for."""
    return sorted(operations.values(), key=lambda op: len(_list_ancestors(operations, op.id)))
