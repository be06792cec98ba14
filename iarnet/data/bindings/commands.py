"""The commands of a resource type that bindings run in instances: the copy of a database, and a new password."""

from collections.abc import Sequence
from contextlib import aclosing, closing, suppress
from typing import NamedTuple

from iarnet.data.backups.dumps import load_dump, stream_dump
from iarnet.data.resources.replication import list_member_names, require_primary
from iarnet.errors import Conflict, InstanceFailed
from iarnet.models.instance import InstanceSpec
from iarnet.models.resource_type import RESOURCE_COMPONENT, BackupCommands, ResourceType
from iarnet.providers.base import Exec, Providers
from iarnet.providers.capabilities import require_exec
from iarnet.providers.exec_result import collect_exec_result
from iarnet.store.base import Store

_MAX_LOG_LINES = 10


class Server(NamedTuple):
    """A running instance, and the provider that executes commands in it."""

    runner: Exec
    spec: InstanceSpec


async def require_server(store: Store, providers: Providers, app: str, component: str) -> Server:
    """Return the only instance of a component. Raises `Conflict` unless there is exactly one, and it runs."""
    found = [instance for instance in await store.instances.list(app=app) if instance.component == component]
    is_running = [instance.state for instance in found] == ["running"]
    if not (is_running and (spec := await store.instances.get_spec(found[0].name))):
        message = f"{component} of {app} does not have exactly one running instance."
        raise Conflict(message, where=app, hint=f"Check it with `iarnet status {app}`, and try again.")
    return Server(require_exec(providers.get(found[0].provider_id)), spec)


async def require_resource_server(store: Store, providers: Providers, kind: ResourceType, name: str) -> Server:
    """Return the server of a resource, or its primary if it is replicated. Raises `Conflict` if there is none."""
    if not (kind.replication and await list_member_names(store, name)):
        return await require_server(store, providers, name, RESOURCE_COMPONENT)
    primary = await require_primary(store, providers, name, kind.replication)
    spec = await store.instances.get_spec(primary.name)
    assert spec, "the caller holds the resource's lock"
    return Server(require_exec(providers.get(primary.provider_id)), spec)


async def copy_data(commands: BackupCommands, source: Server, target: Server) -> None:
    """Replace all data of `target` with a dump of `source`, which is only read. Memory use is bounded.

    Raises:
        BackupError: A command has failed. The data of `target` may then be incomplete.
    """
    async with aclosing(stream_dump(source.runner, source.spec, commands.dump)) as dump:
        await load_dump(target.runner, target.spec, commands.restore, dump)


async def set_password(server: Server, command: Sequence[str], password: str) -> None:
    """Run a type's `rotate` command. The password goes to stdin, not into arguments. Raises `InstanceFailed`."""
    with closing(await server.runner.execute(server.spec.name, command, stdin=True)) as session:
        with suppress(OSError):  # it has exited, and its output says why
            await session.write(f"{password}\n".encode())
            await session.close_stdin()
        result = await collect_exec_result(session)
    if result.exit_code:
        raise InstanceFailed(
            f"The command that changes the password of {server.spec.app} exited with code {result.exit_code}.",
            where=server.spec.name,
            hint=f"Check its output and `iarnet logs {server.spec.app}`.",
            log=tuple(result.output.splitlines()[-_MAX_LOG_LINES:]),
        )
