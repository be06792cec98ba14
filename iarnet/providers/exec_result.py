"""Commands of which only the end matters."""

from iarnet.models.instance import Executed
from iarnet.providers.base import Execution

_KEPT = 256 * 1024


async def ended(running: Execution) -> Executed:
    """Waits for it, and closes it."""
    output = b""
    try:
        while data := (await running.read()).data:
            output = (output + data)[-_KEPT:]
        return Executed(exit_code=await running.exit_code(), output=output.decode(errors="replace"))
    finally:
        running.close()
