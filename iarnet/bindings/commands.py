"""The commands of a resource type that bindings run in instances: the copy of a database, and a new password."""

import asyncio
from collections.abc import Sequence
from contextlib import closing, suppress

from iarnet.errors import Conflict, InstanceFailed
from iarnet.models.instance import ExecResult, Instance
from iarnet.models.resource_type import BackupCommands
from iarnet.providers.base import ExecSession, Providers
from iarnet.providers.capabilities import require_exec
from iarnet.providers.exec_result import collect_exec_result
from iarnet.store.base import Store

_MAX_ERROR_BYTES = 8192
_MAX_LOG_LINES = 20


async def require_instance(store: Store, app: str, component: str) -> Instance:
    """Return the only instance of a component. Raises `Conflict` unless there is exactly one, and it runs."""
    found = [instance for instance in await store.instances.list(app=app) if instance.component == component]
    if [instance.state for instance in found] != ["running"]:
        message = f"{component} of {app} does not have exactly one running instance."
        raise Conflict(message, where=app, hint=f"Check it with `iarnet status {app}`, and try again.")
    return found[0]


async def copy_data(providers: Providers, commands: BackupCommands, source: Instance, target: Instance) -> int:
    """Replace all data of `target` with a dump of `source`, which is only read. Memory use is bounded.

    Returns:
        The size of the dump in bytes.

    Raises:
        InstanceFailed: A command has failed. The data of `target` may then be incomplete.
    """
    with closing(await _execute(providers, source, commands.dump, stdin=False)) as dump:
        restore = await _execute(providers, target, commands.restore, stdin=True)
        # Its output is read all along, or it would block once its pipe is full.
        restored = asyncio.create_task(collect_exec_result(restore))
        try:
            size = await _forward_dump(source, dump, restore)
            result = await restored
        finally:
            restored.cancel()
            restore.close()
    _require_success(target, "loading the dump", result)
    if size is None:
        raise _build_error(target, "loading the dump ended before the dump did", result.output)
    return size


async def set_password(providers: Providers, instance: Instance, command: Sequence[str], password: str) -> None:
    """Run a type's `rotate` command. The password goes to stdin, not into arguments. Raises `InstanceFailed`."""
    with closing(await _execute(providers, instance, command, stdin=True)) as session:
        with suppress(OSError):  # it has exited, and its output says why
            await session.write(f"{password}\n".encode())
            await session.close_stdin()
        _require_success(instance, "changing the password", await collect_exec_result(session))


async def _execute(providers: Providers, instance: Instance, command: Sequence[str], *, stdin: bool) -> ExecSession:
    return await require_exec(providers.get(instance.provider_id)).execute(instance.name, command, stdin=stdin)


async def _forward_dump(source: Instance, dump: ExecSession, restore: ExecSession) -> int | None:
    """Return the number of bytes that were passed on, or None if `restore` stopped reading them."""
    size, errors = 0, b""
    while (chunk := await dump.read()).data:
        if chunk.stream == "stderr":
            errors = (errors + chunk.data)[-_MAX_ERROR_BYTES:]
            continue
        try:
            await restore.write(chunk.data)
        except OSError:
            return None
        size += len(chunk.data)
    result = ExecResult(exit_code=await dump.exit_code(), output=errors.decode(errors="replace"))
    _require_success(source, "dumping the data", result)
    with suppress(OSError):  # it may exit as soon as it has the last byte
        await restore.close_stdin()
    return size


def _require_success(instance: Instance, activity: str, result: ExecResult) -> None:
    if result.exit_code:
        raise _build_error(instance, f"{activity} failed with exit code {result.exit_code}", result.output)


def _build_error(instance: Instance, problem: str, output: str) -> InstanceFailed:
    return InstanceFailed(
        f"In {instance.component} of {instance.app}, {problem}.",
        where=instance.name,
        hint=f"Check the command's output and `iarnet logs {instance.app}`, and try again.",
        log=tuple(output.splitlines()[-_MAX_LOG_LINES:]),
    )
