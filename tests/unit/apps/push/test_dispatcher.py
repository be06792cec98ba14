"""The dispatcher and the poller, on a real store and repository. The test plays the part of `DeployApp`."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from iarnet.apps.push.dispatcher import MAX_ATTEMPTS, RETRY_DELAY, PushDispatcher
from iarnet.apps.push.payloads import parse_delivery
from iarnet.apps.push.poller import RepositoryPoller
from iarnet.errors import ChangeInProgress, Conflict, IarnetError, SourceError
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.app import App
from iarnet.models.deployment import Deployment, DeploymentFailure, DeploymentProgress
from iarnet.models.source import GitSource
from iarnet.models.webhook import PullRequestEvent, PushTrigger, WebhookEvent
from iarnet.models.workflow_io import ChangeRequest
from iarnet.sources.git import GitSourceStore
from iarnet.store.sql import SqlStore
from tests.support.node.repository import repository
from tests.support.stores import new_store
from tests.support.webhooks import DELETED, Webhook, build_pull_request, build_push


class Harness:
    store: SqlStore

    def __init__(self, directory: Path) -> None:
        self.source = repository(directory / "shop", readme="first")
        self.sources = GitSourceStore(directory / "sources", allow_file=True)
        self.now = datetime(2026, 1, 1, tzinfo=UTC)
        self.running: tuple[Deployment, str] | None = None
        self.handled: list[WebhookEvent] = []
        self.handler_error: IarnetError | None = None

    def clock(self) -> datetime:
        self.now += timedelta(milliseconds=1)
        return self.now

    async def is_locked(self, app: str) -> bool:
        return self.running is not None

    async def may_change(self, app: str) -> bool:
        return True

    async def submit(self, request: ChangeRequest, *, initiator: str, actor: str = "") -> None:
        assert (self.running, initiator == "system") == (None, actor.startswith("push:"))
        begin = BeginChangeInput(
            app="shop", cause=request.cause, actor=actor, workflow_id="w", run_id=str(self.clock()), request=request
        )
        commit = request.commit or await self.sources.resolve((await self.store.apps.get("shop")).git)
        self.running = await self.store.deployments.begin(begin), commit

    async def finish(self, failure: DeploymentFailure | None = None) -> str:
        """End the running deployment and return its commit. A failed one ends before it knows the commit."""
        assert self.running
        (deployment, commit), self.running = self.running, None
        progress = DeploymentProgress(app="shop", commit="" if failure else commit)
        await self.store.deployments.finish(deployment.id, "failed" if failure else "succeeded", progress, failure)
        await self.store.apps.set_status("shop", "running")
        return commit

    async def handle(self, app: App, event: WebhookEvent) -> str | None:
        if self.handler_error:
            raise self.handler_error
        self.handled.append(event)
        return "Updated the preview." if isinstance(event, PullRequestEvent) else None

    async def deliver(self, *webhooks: Webhook) -> list[str]:
        """Store the webhooks, dispatch with a new dispatcher, and return all statuses, oldest first."""
        for each in webhooks:
            await self.store.pushes.add_delivery(parse_delivery("shop", "github", *each, self.clock()))
        await PushDispatcher(self.store, self.sources, self, self.clock, [self.handle]).dispatch("shop")
        return [each.status for each in reversed(await self.store.pushes.list_deliveries("shop"))]

    async def poll(self) -> list[str]:
        await RepositoryPoller(self.store, self.sources, self.clock).poll("shop")
        return await self.deliver()

    async def list_failures(self) -> list[str]:
        return [each.message for each in await self.store.events.list("shop") if each.kind == "push.failed"]


def push(commit: str = "a" * 40, branch: str = "main") -> Webhook:
    return build_push("github", "secret", commit, branch)


def pull_request(action: str, minute: int) -> Webhook:
    return build_pull_request("github", "secret", action, minute=minute)


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[Harness]:
    harness = Harness(tmp_path)
    harness.store = await new_store(tmp_path / "store.db", harness.clock)
    await harness.store.apps.create("shop", GitSource(url=harness.source.url, ref="main"))
    await harness.store.pushes.save_trigger(PushTrigger(app="shop", poll_interval_s=60))
    await harness.submit(ChangeRequest(app="shop", fetch=False), initiator="user", actor="ada")
    await harness.finish()
    yield harness
    await harness.store.aclose()


async def test_pushes_during_a_deployment_cause_one_more(shop: Harness) -> None:
    first = shop.source.commit()
    assert await shop.deliver(push(first)) == ["deploying"]
    commits = [shop.source.commit() for _ in range(3)]
    assert await shop.deliver(*map(push, reversed(commits))) == ["deploying", "pending", "pending", "pending"]
    assert await shop.finish() == first
    assert await shop.deliver() == ["succeeded", "superseded", "superseded", "deploying"]
    assert await shop.finish() == commits[-1]
    assert (await shop.deliver(push(first)))[-2:] == ["succeeded", "ignored"]


async def test_a_rollback_lasts_until_the_ref_moves(shop: Harness) -> None:
    good, bad = shop.source.commit(), shop.source.commit()
    await shop.deliver(push(bad))
    await shop.finish()
    for cause in ("rollback", "deploy"):
        await shop.submit(
            ChangeRequest(app="shop", cause=cause, fetch=False, commit=good), initiator="user", actor="ada"
        )
        await shop.finish()
    assert await shop.deliver(push(bad)) == await shop.poll() == ["succeeded", "ignored"]
    fixed = shop.source.commit()
    assert (await shop.poll())[-1] == "deploying"
    assert await shop.finish() == fixed


async def test_a_force_push_replaces_a_manual_deployment(shop: Harness) -> None:
    first = shop.source.commit()
    await shop.deliver(push(first))
    await shop.finish()
    shop.source.commit()
    await shop.submit(ChangeRequest(app="shop"), initiator="user", actor="ada")
    shop.source.reset(first)
    await shop.finish()
    assert await shop.deliver(push(first)) == ["succeeded", "deploying"]
    assert await shop.finish() == first


async def test_a_broken_commit_is_tried_and_reported_once(shop: Harness) -> None:
    assert await shop.poll() == await shop.poll() == ["ignored"]
    broken = shop.source.commit()
    await shop.poll()
    await shop.finish(DeploymentFailure(code="InvalidComponent", message="It is broken."))
    await shop.deliver()
    assert await shop.poll() == ["ignored", "failed"]
    assert await shop.deliver(push(broken)) == ["ignored", "failed", "ignored"]
    assert await shop.list_failures() == ["deploy on push failed: Deployment shop.2 failed: It is broken."]


async def test_other_branches_and_stopped_applications_are_not_deployed(shop: Harness) -> None:
    commit = shop.source.commit()
    assert await shop.deliver(push(commit, "other")) == ["ignored"]
    await shop.store.apps.set_status("shop", "stopped")
    assert await shop.deliver(push(commit)) == await shop.poll() == ["ignored", "ignored"]
    await shop.store.apps.set_status("shop", "running")
    assert (await shop.poll())[-1] == "deploying"


async def test_a_deleted_branch_fails_and_changes_nothing(shop: Harness) -> None:
    await shop.store.apps.set_git("shop", GitSource(url=shop.source.url, ref="gone"))
    assert await shop.deliver(push(DELETED, "gone")) == ["failed"]
    assert await shop.poll() == await shop.poll() == ["failed", "failed"]
    assert "no branch or tag 'gone'" in (await shop.list_failures())[0]
    assert shop.running is None


async def test_an_unreachable_repository_is_retried_up_to_a_limit(shop: Harness, tmp_path: Path) -> None:
    shop.sources = GitSourceStore(tmp_path / "sources", allow_http=True, allow_private_hosts=True)
    await shop.store.apps.set_git("shop", GitSource(url="http://127.0.0.1:1/shop.git", ref="main"))
    await shop.deliver(push())
    for attempts in range(1, MAX_ATTEMPTS):
        assert await shop.deliver() == ["pending"]
        assert (await shop.store.pushes.list_deliveries("shop"))[0].attempts == attempts
        shop.now += RETRY_DELAY
        await shop.deliver()
    assert (await shop.deliver(), len(await shop.list_failures())) == (["failed"], 1)


async def test_handlers_get_no_outdated_pull_request_event(shop: Harness) -> None:
    assert await shop.deliver(pull_request("opened", 1)) == ["succeeded"]
    await shop.deliver(pull_request("closed", 3))
    assert (await shop.deliver(pull_request("updated", 2), pull_request("updated", 3)))[2:] == ["superseded"] * 2
    await shop.deliver(pull_request("opened", 4))
    assert [getattr(each, "action", "") for each in shop.handled] == ["opened", "closed", "opened"]


@pytest.mark.parametrize("error", [ChangeInProgress("Busy."), SourceError("Down.")])
async def test_a_handler_is_called_again_after_a_temporary_error(shop: Harness, error: IarnetError) -> None:
    shop.handler_error = error
    assert await shop.deliver(pull_request("opened", 1)) == ["pending"]
    shop.handler_error, shop.now = None, shop.now + RETRY_DELAY
    assert await shop.deliver() == ["succeeded"]


async def test_a_failing_handler_does_not_prevent_the_deployment(shop: Harness) -> None:
    shop.handler_error = Conflict("Too many previews.")
    assert await shop.deliver(pull_request("opened", 1), push(shop.source.commit())) == ["failed", "deploying"]
    assert len(await shop.list_failures()) == 2
