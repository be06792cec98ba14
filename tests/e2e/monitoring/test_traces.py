"""Each deployment is one trace, as an OTLP collector receives it."""

import asyncio
import json
import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest
from opentelemetry.proto.trace.v1.trace_pb2 import Span, Status

from iarnet.config.settings import load_settings
from iarnet.providers.memory.provider import MemoryProvider
from tests.support.monitoring.otlp_receiver import Collector, run_collector
from tests.support.node.busybox import application, worker
from tests.support.node.harness import HTTP, NodeProcess, until
from workers.node import run_node
from workers.process import data_directory, node_mode

pytestmark = pytest.mark.main_path

CALLER_TRACE_ID = "0af7651916cd43dd8448eb211c80319c"


@pytest.fixture(scope="module")
def collector() -> Iterator[Collector]:
    with run_collector() as made:
        yield made


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, collector: Collector) -> Iterator[NodeProcess]:
    """A node without an engine, configured through the standard OpenTelemetry variable."""
    extra = {"OTEL_EXPORTER_OTLP_ENDPOINT": collector.url}
    made = NodeProcess(tmp_path_factory.mktemp("traced"), "none", extra=extra, run=in_memory)
    try:
        made.up()
        yield made
    finally:
        made.cleanup()


WHOLE = ("StartWorkflow:DeployApp", "CompleteWorkflow:DeployApp")
LOST = "iarnet-traced-one-r1-0"


def in_memory() -> None:
    """Run a node with the `memory` provider until SIGTERM. SIGUSR1 removes an instance."""
    environ = dict(os.environ)
    settings = node_mode.resolve_node_mode(load_settings(None, environ, {}).settings, node_mode.NodeEnvironment())

    async def run_until_stopped() -> None:
        stop, provider = asyncio.Event(), MemoryProvider(home=settings.node_name)
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
        asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, provider.remove_externally, LOST)
        async with run_node(settings, "node", [provider]):
            await stop.wait()

    with data_directory.lock_data_directory(settings.data_dir):
        asyncio.run(run_until_stopped())


def test_a_deployment_is_one_trace(node: NodeProcess, collector: Collector, repositories: Path) -> None:
    source = application(repositories / "traced", worker("one"), worker("two", needs="[one]"))
    node.ok("deploy", source.url, "--name", "traced")
    trace = json.loads(node.ok("--json", "status", "traced").out)["deployment"]["trace"]
    request = "POST /api/v1/apps/traced/deploy"
    until(lambda: collector.has(trace, request, *WHOLE), f"both ends of {trace}")
    spans = {span.span_id: span for span in collector.trace(trace)}
    names = {span.name for span in spans.values()}
    assert names >= {"RunActivity:ensure_watch", "RunActivity:deploy_instance"}
    assert "RunWorkflow:HealthWatch" not in names, "it outlives the deployment"
    assert sorted(_attribute(s, "iarnet.about") for s in spans.values() if s.name == "memory.deploy") == [
        "iarnet-traced-one-r1-0",
        "iarnet-traced-two-r1-0",
    ]
    began = [span for span in spans.values() if span.parent_span_id not in spans]
    assert [(span.name, span.parent_span_id) for span in began] == [(request, b"")]
    events = node.ok("--json", "apps", "events", "traced").out.splitlines()
    assert {e["kind"] for e in map(json.loads, events) if e["data"].get("trace") == trace} == {
        "change.started",
        "change.succeeded",
    }


def test_healing_has_its_own_trace(node: NodeProcess, collector: Collector) -> None:
    assert node.process
    node.process.send_signal(signal.SIGUSR1)

    def healed() -> str:
        found = node.api("GET", "/api/v1/apps/traced/deployments").json()["deployments"]
        return next((d["trace"] for d in found if d["cause"] == "heal"), "")

    trace = until(healed, "the node recreates the instance")
    until(lambda: collector.has(trace, *WHOLE), f"both ends of {trace}")
    assert [span.name for span in collector.trace(trace) if not span.parent_span_id] == ["StartWorkflow:DeployApp"]


def test_continues_the_callers_trace(node: NodeProcess, collector: Collector, repositories: Path) -> None:
    source = application(repositories / "unseen", worker("one"))
    headers = {"Authorization": f"Bearer {node.token}", "traceparent": f"00-{CALLER_TRACE_ID}-b7ad6b7169203331-01"}
    answer = HTTP.post(f"{node.url}/api/v1/apps", json={"url": source.url, "name": "unseen"}, headers=headers)
    node.wait_for_run(answer)
    until(
        lambda: collector.has(CALLER_TRACE_ID, "POST /api/v1/apps", "git.fetch"), "the trace that the request named"
    )


def test_failed_span_has_only_the_error_code(node: NodeProcess, collector: Collector, repositories: Path) -> None:
    source = application(repositories / "missing", worker("one"))
    missing = node.cli("--json", "deploy", f"{source.url}-not-there", "--name", "missing")
    assert missing.code != 0
    until(lambda: any(s.name == "git.resolve" and _failed(s) for s in collector.spans), "a span that failed")
    failed = [span for span in collector.spans if span.name == "git.resolve" and _failed(span)]
    assert {(_attribute(span, "error.type"), span.status.message) for span in failed} == {("RepositoryNotFound", "")}
    assert not any(span.events for span in collector.spans)


def test_only_changes_start_traces(collector: Collector) -> None:
    """Progress queries and watches start no trace."""
    begins = ("POST /api/v1/apps", "StartWorkflow:DeployApp", "StartWorkflow:Reconcile")

    def without() -> dict[str, list[str]]:
        """Of a trace the beginning may come last."""
        all = {span.trace_id.hex() for span in collector.spans}
        names = {trace: [span.name for span in collector.trace(trace)] for trace in all}
        return {trace: found for trace, found in names.items() if not any(n.startswith(begins) for n in found)}

    until(lambda: not without(), f"each trace has a beginning: {without()}")


def _attribute(span: Span, key: str) -> str:
    return next((a.value.string_value for a in span.attributes if a.key == key), "")


def _failed(span: Span) -> bool:
    return span.status.code == Status.STATUS_CODE_ERROR
