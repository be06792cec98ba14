"""Spans recorded for traced methods, with and without a tracer."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from types import SimpleNamespace

import pytest

from iarnet.models.source import GitSource
from iarnet.runtime import tracing


@dataclass
class RecordingTracer:
    """Implements `iarnet.runtime.tracing.Tracer`."""

    spans: list[tuple[str, dict[str, str]]] = field(default_factory=list)

    @contextmanager
    def start_span(self, name: str, attributes: Mapping[str, str]) -> Iterator[None]:
        self.spans.append((name, dict(attributes)))
        yield

    def start_request_span(self, method: str, path: str, headers: Mapping[str, str]) -> object:
        return self.start_span(f"{method} {path}", headers)

    def get_trace_id(self) -> str:
        return "t"


@pytest.fixture
def recorded() -> Iterator[list[tuple[str, dict[str, str]]]]:
    tracer = RecordingTracer()
    tracing.set_tracer(tracer)
    yield tracer.spans
    tracing.set_tracer(None)


@tracing.trace_methods("client", "deploy", "_start", "resolve")
class TracedClient:
    info = SimpleNamespace(id="box")

    async def deploy(self, spec: object) -> str:
        """Deploys."""
        return await self._start("web-id", again=True)

    async def _start(self, id: str, *, again: bool) -> str:
        return f"{id} {again}"

    async def resolve(self, git: GitSource) -> None:
        raise KeyError(git.url)

    async def other(self) -> None: ...


async def test_traced_methods_record_spans_with_subject(recorded: list[tuple[str, dict[str, str]]]) -> None:
    client = TracedClient()
    assert await client.deploy(SimpleNamespace(name="web-0", image="web:1")) == "web-id True"
    await client.other()
    with pytest.raises(KeyError):
        await client.resolve(GitSource(url="https://example.com/shop.git"))
    assert recorded == [
        ("client.deploy", {"iarnet.about": "web-0", "iarnet.provider": "box"}),
        ("client.start", {"iarnet.about": "web-id", "iarnet.provider": "box"}),
        ("client.resolve", {"iarnet.provider": "box"}),
    ]
    assert (TracedClient.deploy.__name__, TracedClient.deploy.__doc__) == ("deploy", "Deploys.")


async def test_tracing_is_noop_without_tracer() -> None:
    assert await TracedClient().deploy(SimpleNamespace(name="web-0")) == "web-id True"
    with tracing.start_span("any"), tracing.start_request_span("POST", "/", {}):
        assert tracing.get_trace_id() == ""
