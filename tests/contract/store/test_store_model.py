"""Stateful property test of the store against an in-memory reference model.

It covers apps, deployments and their epochs, revisions, instances and events. The ledger has its own test.
"""

import asyncio
import itertools
from pathlib import Path
from typing import Any

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule
from hypothesis.stateful import run_state_machine_as_test as run_machine

from iarnet.errors import AlreadyExists, Conflict, IarnetError, NotFound, SpecMismatch, StaleEpoch
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.app import App, AppEvent, AppOverrides, Revision
from iarnet.models.deployment import Deployment, DeploymentProgress
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.source import GitSource
from iarnet.store.base import Store
from iarnet.store.deployments import _APP_STATUS_BY_CAUSE, SUPERSEDED_FAILURE
from iarnet.store.factory import open_store
from tests.contract.store.builders import ManualClock, instance, revision, spec
from tests.support.hypothesis_settings import DEEP, SEARCH_TIMEOUT_S, search_settings

APPS = st.sampled_from(["a", "b"])
GITS = st.builds(
    GitSource,
    url=st.sampled_from(["https://example.org/1.git", "https://example.org/2.git"]),
    ref=st.sampled_from(["", "main"]),
    credential=st.sampled_from([None, "credentials/x"]),
)
CAUSES = st.sampled_from(["deploy", "stop", "delete", "heal"])
NUMBERS = st.integers(1, 3)
# Two apps may produce the same instance name: `a` with `b-c`, and `a-b` with `c`.
NAMES = st.tuples(st.just("x"), st.sampled_from(["box", "cloud"]))


class StoreMachine(RuleBasedStateMachine):
    """All names start with `prefix`, because all examples share one database."""

    runner: asyncio.Runner
    store: Store
    clock: ManualClock
    examples = itertools.count()

    def __init__(self) -> None:
        super().__init__()
        self.prefix = f"e{next(self.examples)}-"
        self.apps: dict[str, App] = {}
        self.changes: dict[str, Deployment] = {}
        self.revisions: dict[tuple[str, int], Revision] = {}
        self.rows: dict[tuple[str, str], tuple[InstanceSpec, Instance | None]] = {}
        self.events: list[AppEvent] = []

    def teardown(self) -> None:
        """Delete this example's apps, because later examples list all apps."""
        for app in self._names():
            self._run(self.store.apps.delete(app))

    @initialize(git=GITS, data=st.data())
    def create_first_app(self, git: GitSource, data: st.DataObject) -> None:
        """Start with a running deployment; otherwise most steps would only raise `NotFound`."""
        self.begin("a", git, "deploy", again=False, data=data)

    @rule(name=APPS, git=GITS, title=st.sampled_from(["", "Shop"]))
    def create(self, name: str, git: GitSource, title: str) -> None:
        with self._expect_error(self._taken(self.prefix + name, git)):
            created = self._run(self.store.apps.create(self.prefix + name, git, title))
            assert created == self._create_in_model(self.prefix + name, git, title)

    @rule(name=APPS)
    def delete(self, name: str) -> None:
        app = self.prefix + name
        self._run(self.store.apps.delete(app))
        self._delete_from_model(app)

    @rule(name=APPS, seen_before=st.booleans(), by_its_run=st.booleans())
    def discard(self, name: str, seen_before: bool, by_its_run: bool) -> None:
        if app := self.apps.get(self.prefix + name):
            seen = app.model_copy(update={"title": "before"}) if seen_before else app
            runs = {d.run_id for d in self.changes.values() if d.app == app.name and d.status == "running"}
            run = min(runs, default="") if by_its_run else "another"
            is_discarded = not seen_before and runs <= {run}
            assert self._run(self.store.apps.discard(seen, run)) is is_discarded
            if is_discarded:
                self._delete_from_model(app.name)

    @rule(name=APPS, git=st.none() | GITS, cause=CAUSES, again=st.booleans(), data=st.data())
    def begin(self, name: str, git: GitSource | None, cause: Any, again: bool, data: st.DataObject) -> None:
        app = self.prefix + name
        run = f"{self.prefix}run-{len(self.changes)}"
        if again and self.changes:
            known = self.changes[data.draw(st.sampled_from(sorted(self.changes)))]
            app, run = known.app, known.run_id
        begin = BeginChangeInput(app=app, cause=cause, workflow_id=f"change.{app}", run_id=run, git=git)
        known_run = next((each for each in self.changes.values() if each.run_id == run), None)
        expected = None if known_run else self._taken(app, git) if git else self._absent(app)
        with self._expect_error(expected):
            begun = self._run(self.store.deployments.begin(begin))
            assert begun == (known_run or self._begin_in_model(begin))

    @rule(status=st.sampled_from(["succeeded", "failed", "cancelled"]), number=NUMBERS, data=st.data())
    def finish(self, status: Any, number: int, data: st.DataObject) -> None:
        change = self._some_change(data)
        if change is None:
            return
        progress = DeploymentProgress(app=change.app, deployment_id=change.id, revision=number, status=status)
        with self._expect_error(None if change.status == status else self._superseded(change)):
            self._run(self.store.deployments.finish(change.id, status, progress, None))
            if change.status != status:
                ended = {"status": status, "failure": None, "finished_at": self.clock.now}
                self._update(change, progress=progress, revision=number, **ended)
                if change.cause == "delete" and status == "succeeded":
                    self._delete_from_model(change.app)

    @rule(name=APPS, status=st.sampled_from(["running", "degraded"]), epoch=st.none() | st.integers(0, 4))
    def set_status(self, name: str, status: Any, epoch: int | None) -> None:
        app = self.prefix + name
        with self._expect_error(self._absent(app) or (None if epoch is None else self._stale(app, epoch))):
            self._run(self.store.apps.set_status(app, status, epoch))
            self._change(app, status=status)

    @rule(name=APPS, number=NUMBERS, epoch=st.integers(0, 4))
    def set_running(self, name: str, number: int, epoch: int) -> None:
        app = self.prefix + name
        with self._expect_error(self._absent(app) or self._stale(app, epoch)):
            self._run(self.store.apps.set_running(app, number, "c" * 40, epoch))
            self._change(app, status="running", revision=number, commit="c" * 40)

    @rule(name=APPS, values=st.dictionaries(st.sampled_from(["web.replicas", "web.env.A"]), st.sampled_from("12")))
    def set_overrides(self, name: str, values: dict[str, str]) -> None:
        app, settings = self.prefix + name, AppOverrides(values=values)
        with self._expect_error(self._absent(app)):
            self._run(self.store.apps.set_overrides(app, settings))
            self._change(app, settings=settings)

    @rule(name=APPS, number=NUMBERS, image=st.sampled_from("12"))
    def save_revision(self, name: str, number: int, image: str) -> None:
        app = self.prefix + name
        wanted = revision(self.clock.now, number, app=app, images={"web": image})
        known = self.revisions.get((app, number))
        other = Conflict if known and known.images != wanted.images else None
        with self._expect_error(self._absent(app) or other):
            self._run(self.store.revisions.save(wanted))
            self.revisions.setdefault((app, number), wanted)

    @rule(name=APPS, where=NAMES, ahead=st.sampled_from([0, 1, -1]), image=st.sampled_from("12"))
    def record_intent(self, name: str, where: tuple[str, str], ahead: int, image: str) -> None:
        app, key = self.prefix + name, (self.prefix + where[0], where[1])
        epoch = max(0, self.apps[app].epoch + ahead) if app in self.apps else 0
        wanted = spec(name=key[0], app=app, epoch=epoch, image=image)
        known = self.rows.get(key)
        other = SpecMismatch if known and known[0].app != app else None
        with self._expect_error(self._absent(app) or self._stale(app, epoch) or other):
            self._run(self.store.instances.record_intent(wanted, key[1]))
            self.rows[key] = (wanted, known[1] if known else None)

    @rule(where=NAMES, epoch=st.integers(0, 4), state=st.sampled_from(["running", "exited"]))
    def record(self, where: tuple[str, str], epoch: int, state: Any) -> None:
        """The newest epoch wins. An instance without an intent, or of a deleted app, is ignored."""
        key = (self.prefix + where[0], where[1])
        known = self.rows.get(key)
        app = known[0].app if known else self.prefix + "a"
        reported = instance(name=key[0], app=app, provider_id=key[1], epoch=epoch, state=state)
        self._run(self.store.instances.record(reported))
        if known and (known[1] is None or known[1].epoch <= epoch):
            self.rows[key] = (known[0], reported)

    @rule(where=NAMES, everywhere=st.booleans())
    def delete_instance(self, where: tuple[str, str], everywhere: bool) -> None:
        name, provider = self.prefix + where[0], None if everywhere else where[1]
        self._run(self.store.instances.delete(name, provider))
        gone = [key for key in self.rows if key[0] == name and provider in (None, key[1])]
        for key in gone:
            del self.rows[key]

    @rule(name=APPS, message=st.sampled_from(["begun", "ended"]))
    def add_event(self, name: str, message: str) -> None:
        reported = AppEvent(time=self.clock.now, app=self.prefix + name, kind="change", message=message)
        self.events.append(self._run(self.store.events.add(reported)))

    @rule()
    def wait(self) -> None:
        self.clock.advance(1)

    @invariant()
    def apps_match(self) -> None:
        known = [app for app in self._run(self.store.apps.list()) if app.name.startswith(self.prefix)]
        assert known == [self.apps[name] for name in sorted(self.apps)]

    @invariant()
    def deployments_match(self) -> None:
        for app in self._names():
            newest_first = sorted((d for d in self.changes.values() if d.app == app), key=lambda d: -d.number)
            assert self._run(self.store.deployments.list(app)) == newest_first
            assert len({d.epoch for d in newest_first}) == len(newest_first)

    @invariant()
    def revisions_match(self) -> None:
        for app in self._names():
            expected = [self.revisions[key] for key in sorted(self.revisions, reverse=True) if key[0] == app]
            assert self._run(self.store.revisions.list(app)) == expected

    @invariant()
    def instances_match(self) -> None:
        for app in self._names():
            known = {(each.name, each.provider_id): each for each in self._run(self.store.instances.list(app))}
            expected = {key: row for key, row in self.rows.items() if row[0].app == app}
            assert set(known) == set(expected)
            for key, (wanted, reported) in expected.items():
                assert (
                    known[key] == reported
                    if reported
                    else (known[key].state, known[key].image) == ("pending", wanted.image)
                )

    @invariant()
    def events_match(self) -> None:
        for app in self._names():
            expected = [event for event in self.events if event.app == app]
            assert self._run(self.store.events.list(app)) == expected
            assert self._run(self.store.events.list(app, after=expected[0].id if expected else 0)) == expected[1:]

    def _names(self) -> list[str]:
        return [self.prefix + name for name in ("a", "b")]

    def _absent(self, app: str) -> type[IarnetError] | None:
        return None if app in self.apps else NotFound

    def _stale(self, app: str, epoch: int) -> type[IarnetError] | None:
        return StaleEpoch if self.apps[app].epoch > epoch else None

    def _taken(self, app: str, git: GitSource) -> type[IarnetError] | None:
        return AlreadyExists if app in self.apps and self.apps[app].git.url != git.url else None

    def _superseded(self, change: Deployment) -> type[IarnetError] | None:
        newest = max(each.epoch for each in self.changes.values() if each.app == change.app)
        return StaleEpoch if newest > change.epoch else None

    def _create_in_model(self, app: str, git: GitSource, title: str) -> App:
        known = self.apps.get(app)
        if known is None:
            last = max((each.epoch for each in self.changes.values() if each.app == app), default=0)
            times = {"created_at": self.clock.now, "updated_at": self.clock.now}
            self.apps[app] = App(name=app, git=git, title=title, epoch=last, **times)
            return self.apps[app]
        return known

    def _begin_in_model(self, begin: BeginChangeInput) -> Deployment:
        app = self._create_in_model(begin.app, begin.git, "") if begin.git else self.apps[begin.app]
        before = [each for each in self.changes.values() if each.app == app.name]
        for each in before:
            if each.status == "running":
                progress = each.progress or DeploymentProgress(app=app.name, deployment_id=each.id)
                progress = progress.model_copy(update={"status": "failed", "failure": SUPERSEDED_FAILURE})
                ended = {"status": "failed", "failure": SUPERSEDED_FAILURE, "finished_at": self.clock.now}
                self._update(each, progress=progress, **ended)
        number = len(before) + 1
        begun = Deployment(
            id=f"{app.name}.{number}",
            number=number,
            epoch=app.epoch + 1,
            previous_revision=_rollback_revision(app, before),
            started_at=self.clock.now,
            **begin.model_dump(exclude={"git", "request"}),
        )
        self.changes[begun.id] = begun
        self._change(app.name, epoch=begun.epoch, status=_APP_STATUS_BY_CAUSE.get(begin.cause, "deploying"))
        return begun

    def _some_change(self, data: st.DataObject) -> Deployment | None:
        return self.changes[data.draw(st.sampled_from(sorted(self.changes)))] if self.changes else None

    def _change(self, app: str, **values: Any) -> None:
        self.apps[app] = self.apps[app].model_copy(update={"updated_at": self.clock.now} | values)

    def _delete_from_model(self, app: str) -> None:
        """Delete an app's records from the model, except its deployments and events."""
        self.apps.pop(app, None)
        self.revisions = {key: value for key, value in self.revisions.items() if key[0] != app}
        self.rows = {key: value for key, value in self.rows.items() if value[0].app != app}

    def _update(self, change: Deployment, **values: Any) -> None:
        self.changes[change.id] = change.model_copy(update=values)

    def _expect_error(self, expected: type[IarnetError] | None) -> Any:
        return ExpectedError(expected)

    def _run(self, call: Any) -> Any:
        return self.runner.run(call)


def _rollback_revision(app: App, changes: list[Deployment]) -> int:
    """Return the rollback revision: an unsuccessful change passes on its own, and a stop leaves none."""
    match changes:
        case [*_, last] if last.status != "succeeded":
            return last.previous_revision
        case [*_, last] if last.cause == "stop":
            return 0
    return app.revision


class ExpectedError:
    """Context manager that expects the given error, or no error if it is None."""

    def __init__(self, expected: type[IarnetError] | None) -> None:
        self._expected = expected

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, _: object) -> bool:
        if kind is None:
            assert self._expected is None, f"{self._expected} was expected"
        return kind is not None and kind is self._expected


@pytest.mark.search
@pytest.mark.timeout(SEARCH_TIMEOUT_S)
@pytest.mark.parametrize(
    "database", ["sqlite", pytest.param("postgresql", marks=pytest.mark.needs("postgresql"))] if DEEP else ["sqlite"]
)
def test_store_matches_reference_model(database: str, tmp_path: Path, request: pytest.FixtureRequest) -> None:
    clock = ManualClock()
    url = (
        f"{request.getfixturevalue('postgres')}/postgres" if database == "postgresql" else f"sqlite:///{tmp_path}/db"
    )
    with asyncio.Runner() as runner:
        store = runner.run(open_store(url, clock))
        machine = type("Machine", (StoreMachine,), {"runner": runner, "store": store, "clock": clock})
        deep = 2_000 if database == "sqlite" else 300
        run_machine(machine, settings=search_settings(default=60, deep=deep, steps=20))
        runner.run(store.aclose())
