"""What an owner lets a borrower do on its process provider, whatever the borrower was offered."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.errors import ProviderRefused
from iarnet.federation.sharing.scoped_provider import MemberScope
from iarnet.models.network import Member
from iarnet.models.provider import ProviderState
from iarnet.models.workload import TASK_APP
from tests.conftest import skip_missing
from tests.support.providers.process_harness import process_harness, require_sandbox
from tests.workflows.owner_node import OwnerNode, build_spec, clock, open_owner

pytestmark = pytest.mark.needs("docker")

PROCESS = build_spec(app=TASK_APP, kind="job", workload="process", image="")


@asynccontextmanager
async def open_scope(
    client: Client, directory: Path, *, processes: bool
) -> AsyncIterator[tuple[OwnerNode, MemberScope]]:
    async with process_harness() as host, open_owner(client, directory, processes=processes) as owner:
        provider = host.provider
        owner.providers.add(provider)
        measured = {"capacity": await provider.capacity(), "health": await provider.check_health()}
        await owner.store.providers.save_state(
            ProviderState(info=provider.info, status="active", seen_at=clock(), **measured)
        )
        member = Member(id=f"ann-{owner.name}", name="ann", expires_at=clock())
        yield owner, await owner.sharing.scopes.get_scope(member, provider.info.id)


async def test_owner_refuses_processes_by_default(client: Client, tmp_path: Path) -> None:
    async with open_scope(client, tmp_path, processes=False) as (owner, scope):
        reservation = scope.reserve_task(PROCESS.name, PROCESS.resources)
        for call in (scope.deploy(PROCESS, {}), reservation, scope.provider.ensure_image("any")):
            with pytest.raises(ProviderRefused, match="does not offer local-process") as error:
                await call
            assert error.value.where == "sharing.processes"
        with pytest.raises(ProviderRefused, match="a process on local-docker"):
            await (await owner.get_scope()).deploy(PROCESS, {})
        assert await owner.store.ledger.list_leases() == []


async def test_owner_that_shares_processes_accepts_only_tasks(client: Client, tmp_path: Path) -> None:
    if not require_sandbox().cgroups:
        skip_missing("a cgroup that this user can manage")
    async with open_scope(client, tmp_path, processes=True) as (_, scope):
        with pytest.raises(ProviderRefused, match="a process that is not a task"):
            await scope.deploy(PROCESS.model_copy(update={"app": "shop"}), {})
        for call in (scope.provider.execute(PROCESS.name, ["id"]), scope.provider.ensure_image("busybox")):
            with pytest.raises(ProviderRefused, match="does not support"):
                await call
        try:
            assert (await scope.deploy(PROCESS, {})).state == "running"
        finally:
            await scope.provider.remove(PROCESS.name, 1)
