"""Logs that combine the lines of providers with those that the collector has retained."""

import asyncio
import json
from collections.abc import AsyncIterator, Mapping
from contextlib import aclosing
from datetime import UTC, datetime
from typing import Any, cast

import httpx
import pytest

from api.context import ApiContext
from api.routes.logs import get_logs
from api.streaming.log_position import LogPosition
from iarnet.models.app_log import LogSource, RetainedLine
from iarnet.models.instance import Instance
from iarnet.models.resources import MIB
from iarnet.monitoring import log_collector
from iarnet.monitoring.log_collector import GAP_NOTICE, AppLogCollector
from iarnet.providers.memory.provider import MemoryProvider

LOGS, WEB, NEXT = "/api/v1/apps/shop/logs", "iarnet-shop-web-r2-0", "iarnet-shop-web-r3-0"


class Shop:
    """Writes, collects and reads the log of the component `web`."""

    def __init__(self, context: ApiContext, client: httpx.AsyncClient) -> None:
        self.context, self.client = context, client
        self.memory = cast(MemoryProvider, context.providers.get("memory"))
        self.collector = AppLogCollector(context.store, context.secrets, MIB)

    def write(self, *texts: str, name: str = WEB) -> None:
        for text in texts:
            self.memory.write_log(name, text)

    async def find(self, name: str = WEB) -> Instance:
        [instance] = await self.context.store.instances.list(names={name})
        return instance

    async def collect(self, name: str = WEB) -> None:
        await self.collector.copy_new_lines(self.memory, await self.find(name))

    async def replace(self, name: str) -> None:
        """Remove the instance without warning, and start one with this name."""
        instances = self.context.store.instances
        spec = await instances.get_spec(WEB)
        assert spec
        self.memory.remove_externally(WEB)
        await instances.delete(WEB)
        await instances.record_intent(spec := spec.model_copy(update={"name": name}), "memory")
        await instances.record(await self.memory.deploy(spec))

    async def run_job(self, run: str, text: str) -> None:
        line = RetainedLine(self.context.clock(), "stdout", text)
        await self.context.store.app_logs.append(LogSource("shop", "report", run), [line], MIB)

    async def read_lines(self, **query: Any) -> list[dict[str, str]]:
        return list((await self.client.get(LOGS, params=query)).raise_for_status().json()["lines"])

    async def read(self, **query: Any) -> list[str]:
        return [line["text"] for line in await self.read_lines(**query)]

    async def follow(self, **query: Any) -> Any:
        """Return the texts of a followed log. The test client can't read a response that never ends."""
        response: Any = await get_logs("shop", self.context, **{"tail": 200, "follow": True} | query)

        async def parse() -> AsyncIterator[str]:
            async with aclosing(response.body_iterator) as events:
                async for event in events:
                    if data := event.partition(b"data: ")[2]:
                        yield json.loads(data)["text"]

        return aclosing(cast(Any, parse()))


@pytest.fixture
def logs(shop: ApiContext, client: httpx.AsyncClient) -> Shop:
    return Shop(shop, client)


async def take(texts: AsyncIterator[str], count: int) -> list[str]:
    async with asyncio.timeout(60):
        return [await anext(texts) for _ in range(count)]


async def test_retained_lines_are_not_repeated(logs: Shop) -> None:
    logs.write("one", "two")
    await logs.collect()
    await logs.collect()
    logs.write("three")
    assert await logs.read() == ["one", "two", "three"]
    assert await logs.read(search="O") == ["one", "two"]
    assert await logs.read(search="t") == ["two", "three"]
    assert await logs.read(tail=2) == ["two", "three"]


@pytest.mark.parametrize("successor", [WEB, NEXT])
async def test_lines_of_a_former_container_fill_the_tail(logs: Shop, successor: str) -> None:
    logs.write("one", "two")
    await logs.collect()
    await logs.replace(successor)
    logs.write("three", name=successor)
    for _ in range(2):
        found = await logs.read_lines()
        assert [(x["instance"], x["text"]) for x in found] == [(WEB, "one"), (WEB, "two"), (successor, "three")]
        assert await logs.read(tail=2) == await logs.read(since=found[1]["time"]) == ["two", "three"]
        assert await logs.read(until=found[2]["time"], tail=1) == ["two"]
        assert await logs.read(tail=1) == ["three"]
        await logs.collect(successor)


async def test_last_lines_of_a_removed_instance_are_retained(logs: Shop) -> None:
    logs.write("serving")
    async with logs.collector.retain_during_removal(logs.memory, await logs.find()):
        logs.write("shutting down")
        logs.memory.exit_instance(WEB, exit_code=0)
    await logs.replace(NEXT)
    assert await logs.read() == ["serving", "shutting down"]


async def test_unreachable_provider_delays_no_removal_and_hides_no_retained_line(logs: Shop) -> None:
    logs.write("one")
    await logs.collect()
    logs.memory.disconnect()
    async with logs.collector.retain_during_removal(logs.memory, await logs.find()):
        pass
    found = (await logs.client.get(LOGS, params={"component": "web"})).json()
    assert [line["text"] for line in found["lines"]] == ["one"]
    assert [problem["instance"] for problem in found["problems"]] == [WEB]


async def test_skipped_lines_are_marked(logs: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_collector, "MAX_COPIED_LINES", 3)
    for texts in ("ab", "cd", "efghi"):
        logs.write(*texts)
        await logs.collect()
    await logs.replace(NEXT)
    assert await logs.read() == [*"abcd", GAP_NOTICE, *"ghi"]


async def test_secrets_are_neither_stored_nor_searchable(logs: Shop) -> None:
    await logs.context.secrets.put("shop/early", "early-secret")
    logs.write("using early-secret and later-secret")
    await logs.collect()
    await logs.context.secrets.put("shop/later", "later-secret")
    [chunk] = await logs.context.store.app_logs.list_chunks("shop")
    assert "early" not in str(await logs.context.store.app_logs.read_chunk(chunk.id))
    for _ in range(2):
        assert await logs.read(search="using") == ["using *** and ***"]
        assert await logs.read(search="early-") == await logs.read(search="later-") == []
        await logs.replace(WEB)


async def test_search_is_literal(logs: Shop) -> None:
    logs.write("a" * 5000 + "!", "pattern (a+)+$")
    assert await logs.read(search="(a+)+$") == ["pattern (a+)+$"]
    assert await logs.read(search=".*") == []


async def test_output_of_a_job_is_selected_by_its_name(logs: Shop) -> None:
    logs.write("serving")
    for run in ("run-1", "run-2"):
        await logs.run_job(run, f"written by {run}")
    assert await logs.read(component="report") == ["written by run-1", "written by run-2"]
    assert await logs.read(tail=1) == ["serving", "written by run-2"]


@pytest.mark.parametrize("tail", [200, 100_000])
async def test_followed_log_has_retained_lines_and_new_runs_of_jobs(logs: Shop, tail: int) -> None:
    logs.write("former")
    await logs.collect()
    await logs.replace(WEB)
    logs.write("current")
    await logs.collect()
    async with await logs.follow(tail=tail) as texts:
        assert await take(texts, 2) == ["former", "current"]
        logs.write("new")
        assert await take(texts, 1) == ["new"]
        await logs.collect()
        await logs.run_job("run-1", "report written")
        assert await take(texts, 1) == ["report written"]


async def read_resumable(shop: Shop, count: int, last_id: str | None = None, tail: int = 2) -> tuple[list[str], str]:
    """Disconnect after `count` lines, or after the first event; return the texts and the last event ID."""
    response: Any = await get_logs(
        "shop", shop.context, tail=tail, follow=True, resumable=True, last_event_id=last_id
    )
    texts = []
    async with asyncio.timeout(60), aclosing(response.body_iterator) as events:
        async for event in events:
            fields = dict(line.split(": ", 1) for line in event.decode().strip().splitlines())
            if fields.get("event") == "line":
                texts.append(json.loads(fields["data"])["text"])
            if len(texts) == count or fields.get("event") == "end":
                return texts, fields["id"]
    raise AssertionError(f"no end event after {texts}")


@pytest.mark.parametrize(("tail", "backlog"), [(0, ""), (2, "bc"), (100_000, "abc")])
async def test_stream_resumes_before_its_first_line(logs: Shop, tail: int, backlog: str) -> None:
    logs.write(*"abc")
    _, start = await read_resumable(logs, 0, tail=tail)
    logs.write(*"defg")
    assert (await read_resumable(logs, len(backlog) + 4, start, tail))[0] == [*backlog, *"defg"]


async def test_stream_resumes_at_every_line_across_replacements_and_jobs(logs: Shop) -> None:
    logs.write("before the tail", "a", "b")
    texts, last_id = await read_resumable(logs, 1)
    logs.write(*"cde")
    await logs.collect()
    await logs.replace(WEB)
    runs = [f"run-{number}" for number in range(40)]
    for run in runs:
        await logs.run_job(run, run)
    logs.write(*"fgh")
    await logs.collect()
    expected = [*"abcde", *runs, *"fgh"]
    for _ in expected[1:]:
        more, last_id = await read_resumable(logs, 1, last_id)
        texts += more
    assert texts == expected
    assert len(last_id) < 600, "former instances are forgotten"
    await logs.context.store.apps.set_status("shop", "stopped")
    assert (await read_resumable(logs, 1, last_id))[0] == []


def test_position_keeps_output_streams_apart() -> None:
    position, time = LogPosition(), datetime(2026, 1, 31, tzinfo=UTC)
    position.advance(WEB, time, "stdout")
    decoded = LogPosition.decode(position.encode())
    assert [decoded.includes(WEB, stream, time) for stream in ("stdout", "stderr")] == [True, False]


@pytest.mark.parametrize(
    ("query", "last_id", "where"),
    [
        ("resumable=true", "", "resumable"),
        ("follow=true", LogPosition().encode(), "Last-Event-ID"),
        *(("follow=true&resumable=true", id, "Last-Event-ID") for id in ("x", "AAAA", "A" * 16, "__________8=")),
    ],
)
async def test_invalid_resumption_is_rejected(logs: Shop, query: str, last_id: str, where: str) -> None:
    problem = (await logs.client.get(f"{LOGS}?{query}", headers={"Last-Event-ID": last_id})).json()
    assert (problem["code"], problem["where"]) == ("InvalidInput", where)


async def test_followed_search_filters_old_and_new_lines(logs: Shop) -> None:
    logs.write("error 1", "error 2", "fine")
    await logs.collect()
    async with await logs.follow(search="error", tail=1) as texts:
        assert await take(texts, 1) == ["error 2"]
        logs.write("fine", "error 3")
        assert await take(texts, 1) == ["error 3"]


async def test_followed_log_of_a_stopped_application_ends_after_its_retained_lines(logs: Shop) -> None:
    logs.write("one", "two")
    await logs.collect()
    first, _ = await logs.read_lines()
    await logs.context.store.apps.set_status("shop", "stopped")
    for after, expected in (((), ["one", "two"]), ((f"{WEB}@{first['time']}",), ["two"])):
        async with await logs.follow(after=after) as texts:
            assert [text async for text in texts] == expected


@pytest.mark.parametrize(
    ("query", "where"),
    [
        ({"until": "2026-01-31T12:00:00Z", "follow": True}, "until"),
        ({"until": "2026-01-31T12:00:00Z", "since": "2026-01-31T13:00:00Z"}, "until"),
        ({"since": "0001-01-01T00:00:00+10:00"}, "since"),
        ({"since": "yesterday"}, "since"),
        ({"search": "x" * 201}, "search"),
    ],
)
async def test_invalid_selection_is_rejected(logs: Shop, query: dict[str, Any], where: str) -> None:
    problem = (await logs.client.get(LOGS, params=query)).json()
    assert problem["code"] == "InvalidInput"
    assert problem["where"].endswith(where)


async def test_periodic_pass_copies_the_lines_after_a_silence(logs: Shop) -> None:
    passes = await logs.collector.create_controller(logs.context.providers, 10).reconcile()
    assert isinstance(passes, Mapping)
    for texts in ((), ("first",), (), ("second", "third")):
        logs.write(*texts)
        await passes["memory"]()
    await logs.replace(NEXT)
    assert await logs.read() == ["first", "second", "third"]
