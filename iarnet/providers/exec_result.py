"""Collection of a command's output and exit code."""

from iarnet.models.instance import ExecResult
from iarnet.providers.base import ExecSession

_MAX_OUTPUT_BYTES = 256 * 1024


async def collect_exec_result(session: ExecSession) -> ExecResult:
    """Wait for the command to exit and close the session. Return its exit code and last 256 KiB of output."""
    output = b""
    try:
        while data := (await session.read()).data:
            output = (output + data)[-_MAX_OUTPUT_BYTES:]
        return ExecResult(exit_code=await session.exit_code(), output=output.decode(errors="replace"))
    finally:
        session.close()
