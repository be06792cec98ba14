"""What a program said last."""

import pytest

from activities.startup.failure_logs import explain, once
from iarnet.errors import InstanceExited, NotReady
from tests.contract.provider_worlds import MemoryWorld, spec_of


def test_what_is_said_to_each_health_check_is_there_once() -> None:
    error = "[11:45:0{}] [pid {}] Fatal error: table 'shop.orders' doesn't exist"
    lines = ["listening", *(error.format(n, n * 7) for n in range(9)), "    }", "    }"]
    assert once(lines, 30) == ("listening", error.format(8, 56), "    }", "    }")


def test_the_last_ones_count() -> None:
    assert once(("one", "two", "three"), 2) == ("two", "three")


async def test_of_one_that_has_ended_the_message_says_why() -> None:
    world = MemoryWorld("node", "app")
    spec = spec_of(world)
    await world.provider.deploy(spec)
    for line in ("Traceback (most recent call last):", "KeyError: 'TOKEN'", "bye"):
        await world.say(spec.name, line)
    ended, late = InstanceExited("web ended with exit code 3 instead of serving."), NotReady("web was not ready.")
    for error in (ended, late):
        await explain(error, world.provider, spec)
        assert (error.component, error.log[-1]) == ("web", "bye")
    assert ended.message == "web ended with exit code 3 instead of serving: KeyError: 'TOKEN'"
    assert late.message == "web was not ready."


@pytest.mark.parametrize(
    ("line", "setting"),
    [
        ("[ERROR]: Environment variable NOTES_USER must be set.", "NOTES_USER"),
        ("KeyError: 'SHOP_TOKEN'", "SHOP_TOKEN"),
        ("Error: SQLITE_CANTOPEN: unable to open database file", ""),
        ("Error [ERR_MODULE_NOT_FOUND]: a module is missing", ""),
    ],
)
async def test_what_it_lacks_can_be_set(line: str, setting: str) -> None:
    world = MemoryWorld("node", "app")
    spec = spec_of(world)
    await world.provider.deploy(spec)
    await world.say(spec.name, line)
    ended = InstanceExited("web ended with exit code 1.", hint="Mend it.")
    await explain(ended, world.provider, spec)
    told = f" To set what it lacks: `iarnet fork {spec.app} --set web.env.{setting}=…`." if setting else ""
    assert ended.hint == f"Mend it.{told}"
