"""What an application keeps of its past."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

from iarnet.apps.retention.selection import AppHistory, list_removable_references
from iarnet.models.app import App, Promotion, Revision
from iarnet.models.component import Component, Volume
from iarnet.models.image_pin import ImagePin
from iarnet.models.retention import DeploymentOutcome, RetentionPolicy
from iarnet.models.source import GitSource, SourceEdit, SourceSnapshot

NOW = datetime(2026, 12, 24, tzinfo=UTC)
GIT = GitSource(url="https://example.org/shop.git")
POLICY = RetentionPolicy(images=2, commits=3, deployments=4)
WEB = Component(name="web", kind="web")


def build_revision(number: int, version: int, *components: Component) -> Revision:
    sha, images = f"{version:040x}", {"web": f"iarnet/shop:{version:016x}"}
    return Revision(
        app="shop", number=number, commit=sha, tree=sha, components=(WEB, *components), images=images, created_at=NOW
    )


def build_source(version: int, **values: Any) -> SourceSnapshot:
    sha = f"{version:040x}"
    return SourceSnapshot(**{"app": "shop", "git": GIT, "commit": sha, "tree": sha, "fetched_at": NOW} | values)


def build_history(*versions: int, failed: tuple[int, ...] = (), in_use: tuple[int, ...] = ()) -> AppHistory:
    """Return a history with one revision and one deployment for each version. Repeating a version scales it."""
    revisions = {n: build_revision(n, version) for n, version in enumerate(versions, 1)}
    outcomes = [
        DeploymentOutcome(
            n,
            "scale" if version in versions[: n - 1] else "deploy",
            "rolled-back" if n in failed else "succeeded",
            n,
            0,
        )
        for n, version in enumerate(versions, 1)
    ]
    current = max(revisions.keys() - {*failed})
    app = App(name="shop", git=GIT, revision=current, created_at=NOW, updated_at=NOW)
    return AppHistory(app, revisions, outcomes[::-1], in_use)


def list_kept(history: AppHistory) -> set[int]:
    return {revision.number for revision in history.list_image_revisions(POLICY)}


def test_scaling_does_not_expire_the_previous_version() -> None:
    history = build_history(1, 2, *[3] * 10)
    assert list_kept(history) == {2, 12}
    assert history.select_expired(POLICY, (), NOW).revisions == (4, 5, 6, 7, 8)


def test_autoscaling_does_not_expire_earlier_settings() -> None:
    history = build_history(*[1] * 12)
    causes = ["deploy", "configure", "configure", *["autoscale"] * 9]
    outcomes = [DeploymentOutcome(n, cause, "succeeded", n, 0) for n, cause in enumerate(causes, 1)]
    expired = replace(history, deployments=outcomes[::-1]).select_expired(POLICY, (), NOW)
    assert expired.revisions == expired.deployments == (4, 5, 6, 7, 8)


def test_failures_do_not_expire_what_worked() -> None:
    assert list_kept(build_history(1, 2, 3, 4, 5, 6, failed=(4, 5, 6))) == {2, 3, 6}


def test_keeps_revisions_in_use() -> None:
    history = build_history(*range(1, 10), in_use=(2,))
    assert list_kept(history) == {2, 8, 9}
    expired = history.select_expired(POLICY, (), NOW)
    assert (expired.revisions, expired.deployments) == ((1, 3, 4, 5), (1, 2, 3, 4, 5))


def test_keeps_promoted_images() -> None:
    history = build_history(1, 2, 3, 4)
    promoted = history.revisions[1].model_copy(update={"promotion": Promotion(app="shop-staging", revision=7)})
    assert list_kept(replace(history, revisions={**history.revisions, 1: promoted})) == {1, 3, 4}


def test_keeps_the_last_revision_of_a_removed_component() -> None:
    history = build_history(*range(1, 10))
    db = Component(name="db", kind="database", volumes=(Volume(name="data", path="/data", key="old/data"),))
    history = replace(history, revisions={**history.revisions, **{n: build_revision(n, n, db) for n in (1, 2)}})
    expired = history.select_expired(POLICY, (), NOW)
    assert expired.revisions == expired.deployments == (1, 3, 4, 5)


def test_keeps_edits_and_recent_imports() -> None:
    history, later = build_history(*range(1, 10)), NOW + timedelta(days=2)
    edit = build_source(50, edit=SourceEdit(base=f"{1:040x}", pack=""))
    sources = [
        build_source(60, fetched_at=later),
        build_source(61, fetched_at=later),
        edit,
        *map(build_source, range(1, 10)),
    ]
    assert {int(commit, 16) for commit in history.select_commits(POLICY, sources)} == {60, 1, 7, 8, 9}
    assert [int(commit, 16) for commit in history.select_expired(POLICY, sources, later).imports] == [1, 2, 3, 4, 5]


def test_the_only_copy_of_an_image_is_not_removable() -> None:
    pin = ImagePin(id=f"sha256:{'a' * 64}")
    revision = build_revision(1, 1, Component(name="notes", kind="web", image="notes:latest", image_pin=pin))
    assert list_removable_references(revision, has_copies=False) == {revision.images["web"]}
    assert pin.id in list_removable_references(revision, has_copies=True)
