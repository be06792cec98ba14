"""The state of a replicated resource, read from its members."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from math import inf

from pydantic import ValidationError

from iarnet.errors import Conflict, IarnetError
from iarnet.models.component import QuorumMember
from iarnet.models.instance import Instance
from iarnet.models.replication import MemberStatus, ReplicationStatus
from iarnet.models.resource_type import RESOURCE_COMPONENT, ReplicationTemplate
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import require_exec
from iarnet.providers.exec_result import collect_exec_result
from iarnet.store.base import Store

_STATUS_TIMEOUT_S = 20.0
# One answer is usually enough, and each costs a process in the member.
_HEAD_START_S = 4.0


async def list_member_names(store: Store, app: str) -> list[str]:
    """Return the members in an application's current revision. Only a replicated resource has any."""
    revision = await store.revisions.get(app, (await store.apps.get(app)).revision)
    return [each.name for each in revision.members] if revision else []


async def list_member_instances(store: Store, app: str) -> list[Instance]:
    """Return the instances of a resource's members that run on a reachable provider, ordered by member."""
    lost = {state.info.id for state in await store.providers.list_states() if state.status == "unreachable"}
    members = (each for each in await store.instances.list(app=app) if each.component != RESOURCE_COMPONENT)
    running = (each for each in members if each.state == "running" and each.provider_id not in lost)
    return sorted(running, key=lambda each: (each.component, -each.epoch))


async def read_replication_status(
    providers: Providers,
    members: Sequence[Instance],
    template: ReplicationTemplate | QuorumMember,
    *,
    first: str = "",
) -> ReplicationStatus:
    """Ask members for the status of their cluster, and return the most complete answer.

    A member that is cut off knows only about itself, so unless one reports that writes are accepted, all are asked.

    Args:
        providers: The providers of the members.
        members: The result of `list_member_instances`.
        template: The `replication` section of the resource's type.
        first: The member to ask before the others, such as the last known primary.

    Returns:
        If no member answers, a status without a quorum that says so.
    """
    answers: list[ReplicationStatus] = []
    ordered = sorted(members, key=lambda each: each.component != first)
    tasks = [asyncio.create_task(_ask(providers, each, template)) for each in ordered[:1]]
    try:
        done, _ = await asyncio.wait(tasks, timeout=_HEAD_START_S) if tasks else ((), ())
        if not any((answer := task.result()) and answer.accepts_writes for task in done):
            tasks += [asyncio.create_task(_ask(providers, each, template)) for each in ordered[1:]]
        for pending in asyncio.as_completed(tasks):
            if answer := await pending:
                if answer.accepts_writes:
                    return answer
                answers.append(answer)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
    silent = ReplicationStatus(
        members=tuple(MemberStatus(name=name) for name in dict.fromkeys(each.component for each in members)),
        has_quorum=False,
        accepts_writes=False,
        reason="No member answers.",
    )
    return max(answers, key=lambda s: (s.has_quorum, sum(m.state == "running" for m in s.members)), default=silent)


async def ask_members(
    store: Store, providers: Providers, app: str, template: ReplicationTemplate
) -> tuple[list[Instance], ReplicationStatus]:
    """Return the reachable members of a resource, and the status that they report now."""
    members, resource = await list_member_instances(store, app), await store.resources.find(app)
    first = resource.last_primary if resource else ""
    return members, await read_replication_status(providers, members, template, first=first)


def select_member(app: str, members: Sequence[Instance], status: ReplicationStatus) -> Instance:
    """Return the one of `members` with the most current data whose server accepts connections.

    Raises:
        Conflict: There is none.
    """
    instances = {each.component: each for each in reversed(members)}
    readable = [each for each in status.members if each.state == "running" and each.name in instances]
    if not readable:
        hint = f"Check its members with `iarnet status {app}`, and try again."
        raise Conflict(f"No member of {app} accepts connections. {status.reason}".strip(), where=app, hint=hint)

    def rank(member: MemberStatus) -> tuple[bool, bool, int, float]:
        lag = inf if member.lag_bytes is None else member.lag_bytes
        return member.role != "primary", not member.is_synchronous, -(member.timeline or 0), lag

    return instances[min(readable, key=rank).name]


async def require_primary(store: Store, providers: Providers, app: str, template: ReplicationTemplate) -> Instance:
    """Return the instance of a replicated resource's primary, according to its members.

    Raises:
        Conflict: No primary accepts writes, or this node cannot reach it.
    """
    members, status = await ask_members(store, providers, app, template)
    name = status.primary.name if status.primary and status.accepts_writes else None
    if found := next((each for each in members if each.component == name), None):
        return found
    message = f"{app} has no primary that can be written to. {status.reason}".strip()
    if name:
        message = f"{app} accepts writes, but this node cannot reach the provider of its primary, {name}."
    raise Conflict(message, where=app, hint=f"Check its members with `iarnet status {app}`, and try again.")


async def await_members(store: Store, providers: Providers, app: str, template: ReplicationTemplate) -> str:
    """Wait until a resource accepts writes and all its members are current. Return why they are not, or ""."""
    members = await list_member_instances(store, app)
    if absent := {*await list_member_names(store, app)} - {each.component for each in members}:
        return f"{min(absent)} does not run."
    with suppress(Conflict):  # it has just exited
        runner = require_exec(providers.get(members[0].provider_id))
        result = await collect_exec_result(await runner.execute(members[0].name, template.wait))
        if result.exit_code == 0:
            return ""
        if reason := result.output.strip().rpartition("\n")[2]:
            return reason
    return f"{members[0].component} does not run."


async def _ask(
    providers: Providers, member: Instance, template: ReplicationTemplate | QuorumMember
) -> ReplicationStatus | None:
    try:
        async with asyncio.timeout(_STATUS_TIMEOUT_S):
            session = await require_exec(providers.get(member.provider_id)).execute(member.name, template.status)
            output = (await collect_exec_result(session)).output
        # The output includes warnings on stderr.
        return ReplicationStatus.model_validate_json(output[output.find("{") : output.rfind("}") + 1])
    except (IarnetError, OSError, ValidationError):
        return None
