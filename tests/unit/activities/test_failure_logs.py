"""Log tails attached to startup errors."""

import pytest

from activities.startup.failure_logs import attach_failure_logs, deduplicate_log_tail
from iarnet.errors import InstanceExited, NotReady
from tests.support.providers.provider_harness import MemoryHarness, instance_spec


def test_repeated_lines_are_collapsed() -> None:
    error = "[11:45:0{}] [pid {}] Fatal error: table 'shop.orders' doesn't exist"
    lines = ["listening", *(error.format(n, n * 7) for n in range(9)), "    }", "    }"]
    assert deduplicate_log_tail(lines, 30) == ("listening", error.format(8, 56), "    }", "    }")


def test_keeps_last_lines() -> None:
    assert deduplicate_log_tail(("one", "two", "three"), 2) == ("two", "three")


async def test_exit_error_includes_exit_reason() -> None:
    memory = MemoryHarness("node", "app")
    spec = instance_spec(memory)
    await memory.provider.deploy(spec)
    for line in ("Traceback (most recent call last):", "KeyError: 'TOKEN'", "bye"):
        await memory.write_log(spec.name, line)
    exited, not_ready = InstanceExited("web exited with code 3 during startup."), NotReady("web was not ready.")
    for error in (exited, not_ready):
        await attach_failure_logs(error, memory.provider, spec)
        assert (error.component, error.log[-1]) == ("web", "bye")
    assert exited.message == "web exited with code 3 during startup: KeyError: 'TOKEN'"
    assert not_ready.message == "web was not ready."


@pytest.mark.parametrize(
    ("line", "variable"),
    [
        ("[ERROR]: Environment variable NOTES_USER must be set.", "NOTES_USER"),
        ("KeyError: 'SHOP_TOKEN'", "SHOP_TOKEN"),
        ("Error: SQLITE_CANTOPEN: unable to open database file", ""),
        ("Error [ERR_MODULE_NOT_FOUND]: a module is missing", ""),
    ],
)
async def test_hint_names_missing_variable(line: str, variable: str) -> None:
    memory = MemoryHarness("node", "app")
    spec = instance_spec(memory)
    await memory.provider.deploy(spec)
    await memory.write_log(spec.name, line)
    exited = InstanceExited("web exited with code 1.", hint="Fix it.")
    await attach_failure_logs(exited, memory.provider, spec)
    suffix = (
        f" To set the missing variable: `iarnet retry {spec.app} --set web.env.{variable}=…`." if variable else ""
    )
    assert exited.hint == f"Fix it.{suffix}"
