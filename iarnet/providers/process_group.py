"""Stopping all processes of a task, where the platform would signal only the first (decision 0327)."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager, ExitStack, asynccontextmanager, closing, suppress

from iarnet.errors import IarnetError
from iarnet.providers.base import ExecSession

_START_TIMEOUT_S = 15.0
_CONFIRMATION = b"signaled"
# The containers of a pod share process IDs, but not their cgroup.
_FIND_MAIN = r"""
exec 2>/dev/null
read -r own < /proc/self/cgroup
main=9999999
for process in /proc/[0-9]*; do
  pid=${process#/proc/}
  read -r group < "$process/cgroup" && [ "$group" = "$own" ] || continue
  [ "$pid" -gt 1 ] && [ "$pid" -lt "$main" ] && main=$pid
done
[ "$main" != $$ ] && [ -e "/proc/$main" ] || exit 1
"""
# The container ends with its first process. One that has no handler, such as a shell, is therefore kept stopped, with
# the signal pending, until the others have exited. It must have stopped before, or SIGTERM would be delivered first.
_TERMINATE = r"""
handled=0
while read -r key mask _; do
  case $key in SigCgt:|SigIgn:) handled=$((handled | 0x${mask#????????} & 0x4000));; esac
done < "/proc/$main/status"
trap 'kill -CONT "$main"' EXIT
while [ "$handled" = 0 ] && read -r stat < "/proc/$main/stat" && set -- ${stat##*) }; do
  case $1 in [TtZ]) break;; esac
  kill -STOP "$main" || exit 1
done
kill -TERM "-$main" || exit 1
echo signaled
has_others() {
  for process in /proc/[0-9]*; do
    read -r stat < "$process/stat" && set -- ${stat##*) } || continue
    [ "$3" = "$main" ] && [ "$1" != Z ] && [ "$process" != "/proc/$main" ] && return 0
  done
  return 1
}
while [ "$handled" = 0 ] && has_others; do sleep 0.1 || sleep 1; done
"""
_KILL = 'echo signaled; kill -KILL "$main"'

Execute = Callable[[Sequence[str]], Awaitable[ExecSession]]
"""Starts a command in the container."""


def terminate_process_group(execute: Execute) -> AbstractAsyncContextManager[bool]:
    """Send SIGTERM to the process group of a container's program, and keep the container alive while it has members.

    Wait for the container's exit within the block, whose value is whether the signal was sent. It is not if the image
    has no shell, or the container cannot start a process.
    """
    return _run_script(execute, _TERMINATE)


async def kill_process_group(execute: Execute) -> bool:
    """Kill a container's program, which ends its other processes. Return whether the signal was sent."""
    async with _run_script(execute, _KILL, wait=True) as is_signaled:
        return is_signaled


@asynccontextmanager
async def _run_script(execute: Execute, script: str, *, wait: bool = False) -> AsyncIterator[bool]:
    with ExitStack() as stack:
        is_signaled = False
        with suppress(IarnetError, TimeoutError):
            async with asyncio.timeout(_START_TIMEOUT_S):
                session = stack.enter_context(closing(await execute(("/bin/sh", "-c", _FIND_MAIN + script))))
                is_signaled = (await session.read()).data.startswith(_CONFIRMATION)
                while wait and (await session.read()).data:
                    continue
        yield is_signaled
