"""Which traffic of a connection resets a claim's idle time, on a real store."""

from datetime import timedelta

import pytest

from api.context import ApiContext
from iarnet.models.claim import ClaimSpec
from iarnet.models.task import TaskSpec
from iarnet.scheduling.queue.claim_lifecycle import build_claim_row, get_claim_state
from iarnet.tasks.claim_use import ClaimUseRecorder

SSH_BANNER = b"SSH-2.0-OpenSSH_9.2\r\n"


@pytest.mark.parametrize(
    ("first", "sent", "received", "after_s", "is_recorded"),
    [
        (SSH_BANNER, 52, 28, 60, False),
        (SSH_BANNER, 36, 0, 60, True),
        (SSH_BANNER, 52, 52, 60, True),
        (b"ls\n", 52, 28, 60, True),
        (b"ls\n", 0, 0, 60, False),
        (b"ls\n", 3, 3, 5, False),
    ],
    ids=["keepalive", "keystroke", "command", "other protocol", "end of stream", "just recorded"],
)
async def test_traffic_counts_as_use(
    api_context: ApiContext, first: bytes, sent: int, received: int, after_s: int, is_recorded: bool
) -> None:
    tasks, opened_at = api_context.store.tasks, api_context.clock()
    spec, now = ClaimSpec(container=TaskSpec(image="busybox"), idle_timeout_s=100), opened_at
    (claim,) = await tasks.submit([build_claim_row(spec, "key", "me", opened_at)])
    use = ClaimUseRecorder(tasks, claim, lambda: now)
    await use.note_input(first)
    now += timedelta(seconds=after_s)
    await use.note_input(bytes(sent))
    await use.note_output(bytes(received))
    assert get_claim_state(await tasks.get(claim.id)).used_at == (now if is_recorded else opened_at)
