"""A key that is in use is replaced only on request."""

import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from iarnet.analysis import engine
from iarnet.analysis.generated_secrets import generate_secret_keys
from iarnet.apps.recreation.adaptation import build_predecessor
from iarnet.models.app import Revision
from iarnet.models.backup_manifest import ComponentState, RevisionInputs
from iarnet.models.volume import VolumeRecord
from iarnet.models.workflow_io import ChangeRequest
from tests.support.node.repository import Repository, repository
from tests.support.stores import new_store
from tests.unit.activities.test_planning import PlanningHarness, clock

GENERATED = "apps/shop/keys/secret-key"
FLASK = "import os\nfrom flask import Flask\napp = Flask('a')\n"


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[PlanningHarness]:
    harness = PlanningHarness(await new_store(tmp_path / "iarnet.db", clock), tmp_path)
    await harness.set_provider_status(one="active")
    yield harness
    await harness.store.aclose()


@pytest.fixture
def source(tmp_path: Path) -> Repository:
    return repository(tmp_path / "repository", **{"README.md": ""})


def compose(value: str, *names: str) -> dict[str, str]:
    services = (f"  {name}:\n    image: busybox\n    environment:\n      SECRET_KEY: {value}\n" for name in names)
    return {"compose.yaml": f"services:\n{''.join(services)}"}


def flask(key: str) -> dict[str, str]:
    return {"requirements.txt": "flask\n", "app.py": FLASK + (key and f"app.secret_key = {key}\n")}


async def plan_commit(
    harness: PlanningHarness, source: Repository, files: dict[str, str], *, succeeds: bool = True
) -> Revision:
    for path, text in files.items():
        source.write(path, text)
    source.commit()
    await harness.import_and_analyze(source)
    return await plan_change(harness, ChangeRequest(app="shop"), succeeds=succeeds)


async def plan_change(harness: PlanningHarness, request: ChangeRequest, *, succeeds: bool = True) -> Revision:
    """Store the revision of a request, and make it the one that runs if the deployment `succeeds`."""
    target = await harness.resolver.resolve_target(await harness.begin(request))
    await harness.resolver.save_target(target, request)
    if succeeds:
        app, revision = await harness.store.apps.get("shop"), target.revision
        await harness.store.apps.set_revision("shop", revision.number, app.epoch, revision.commit)
    return target.revision


def read_keys(revision: Revision) -> list[str | None]:
    return [each.secret or each.value for c in revision.components for each in c.env if each.name == "SECRET_KEY"]


async def test_declared_key_is_kept_and_shared_until_the_printed_command_replaces_it(
    harness: PlanningHarness, source: Repository
) -> None:
    await plan_commit(harness, source, compose("plum", "web"))
    assert read_keys(await plan_commit(harness, source, compose("${SECRET_KEY}", "web"))) == ["plum"]
    assert read_keys(await plan_commit(harness, source, compose("${SECRET_KEY}", "site"))) == ["plum"]
    kept = await plan_commit(harness, source, compose("${SECRET_KEY}", "site", "worker"))
    scale = ChangeRequest(app="shop", cause="scale", revision=kept.number, settings={"site.replicas": "2"})
    assert read_keys(await plan_change(harness, scale)) == ["plum", "plum"]
    assert await harness.secrets.get_version(GENERATED) is None

    (warning,) = (each for each in await harness.resolver.list_warnings(kept) if "SECRET_KEY" in each.message)
    settings = dict(re.findall(r"--set (\S+)=([^\s`]+)", warning.message))
    replaced = await plan_change(harness, ChangeRequest(app="shop", settings=settings))
    assert read_keys(replaced) == [GENERATED, GENERATED]
    assert await harness.secrets.get_version(GENERATED)
    assert "key-kept" not in [each.code for each in await harness.resolver.list_warnings(replaced)]
    rollback = ChangeRequest(app="shop", cause="rollback", revision=kept.number)
    assert read_keys(await plan_change(harness, rollback)) == ["plum", "plum"]


async def test_key_of_a_failed_first_deployment_is_not_in_use(harness: PlanningHarness, source: Repository) -> None:
    await plan_commit(harness, source, compose("plum", "web"), succeeds=False)
    assert read_keys(await plan_commit(harness, source, compose("change-me", "web"))) == [GENERATED]


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ("'plum'", "os.getenv('SECRET_KEY', 'plum')", None),
        ("'plum'", "os.environ['SECRET_KEY']", GENERATED),
        ("'plum'", "os.getenv('SECRET_KEY')", GENERATED),
        ("", "os.getenv('SECRET_KEY', 'plum')", GENERATED),
        ("os.getenv('SECRET_KEY', 'plum')", "os.getenv('SECRET' + '_KEY', 'plum')", GENERATED),
    ],
)
async def test_commit_that_changes_how_the_key_is_read(
    harness: PlanningHarness, source: Repository, before: str, after: str, expected: str | None
) -> None:
    await plan_commit(harness, source, flask(before))
    assert read_keys(await plan_commit(harness, source, flask(after))) == [expected]


async def test_newer_analyzer_keeps_the_default(
    harness: PlanningHarness, source: Repository, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as older:
        older.setattr(engine, "PASSES", [each for each in engine.PASSES if each is not generate_secret_keys])
        older.setattr("iarnet.analysis.ecosystems.python.detector.find_env_functions", lambda _: ())
        older.setattr("iarnet.analysis.service.cache.analyzer_source_digest", lambda: "older")
        helper = "get('SECRET_KEY', 'plum')\ndef get(name, default):\n    return os.getenv(name, default)"
        assert read_keys(await plan_commit(harness, source, flask(helper))) == []
    for text in ("second", "third"):
        revision = await plan_commit(harness, source, {"README.md": text})
        assert (read_keys(revision), [*revision.kept_keys.values()]) == ([None], [("SECRET_KEY",)])


@pytest.mark.parametrize(("was_generated", "expected"), [(False, "change-me"), (True, GENERATED)])
async def test_volumes_of_a_deleted_application_keep_their_key(
    harness: PlanningHarness, source: Repository, was_generated: bool, expected: str
) -> None:
    text = compose("change-me", "web")["compose.yaml"] + "    volumes: [data:/data]\nvolumes: {data: }"
    source.write("compose.yaml", text).commit()
    await harness.import_and_analyze(source)
    await harness.store.volumes.record([VolumeRecord(app="shop", key="web/data", provider_id="one")])
    if was_generated:
        await harness.secrets.ensure(GENERATED)
    for succeeds in (False, True):
        assert read_keys(await plan_change(harness, ChangeRequest(app="shop"), succeeds=succeeds)) == [expected]


@pytest.mark.parametrize(("recorded", "expected"), [({"SECRET_KEY": "plum"}, "plum"), ({}, "change-me")])
async def test_restore_keeps_the_key_of_the_backup(
    harness: PlanningHarness, source: Repository, recorded: dict[str, str | None], expected: str
) -> None:
    source.write("compose.yaml", compose("change-me", "web")["compose.yaml"]).commit()
    await harness.import_and_analyze(source)
    snapshot = await harness.store.revisions.get_source("shop", "")
    assert snapshot
    inputs = RevisionInputs(number=3, source=snapshot, components={"web": ComponentState(kept_keys=recorded)})
    app = await harness.store.apps.get("shop")
    restored = await harness.resolver.rebuild(app, build_predecessor("shop", inputs), inputs.overrides)
    assert (read_keys(restored), restored.kept_keys) == ([expected], {"web": ("SECRET_KEY",)})
