"""Retained logs, request traces and availability of applications on a real engine, behind a real Envoy."""

import re
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from tests.support.monitoring.otlp_receiver import Collector, read_attributes, run_collector
from tests.support.node.busybox import application, server, worker
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.repository import Repository
from tests.support.providers.docker_engine import IMAGE

TALK = """sh -c 'trap "echo goodbye $WORD; exit 0" TERM; echo hello $WORD; sleep 1000000 & wait'"""
SERVE = """#!/bin/sh
test -e /tmp/broken && exit 1
trap 'exit 0' TERM
httpd -f -p 8080 -h /www & wait
"""
FAIL = "#!/bin/sh\nprintf 'HTTP/1.0 500 Error\\r\\n\\r\\n'\n"
CALL_API = """#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
echo "GET /order $HTTP_TRACEPARENT" > /proc/1/fd/1
wget -q -O - --header "traceparent: $HTTP_TRACEPARENT" http://api:8080/cgi-bin/context
"""
SHOW_CONTEXT = "#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\n%s' $HTTP_TRACEPARENT\n"


@pytest.fixture(scope="module")
def collector() -> Iterator[Collector]:
    with run_collector() as made:
        yield made


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str, collector: Collector) -> Iterator[NodeProcess]:
    settings = {
        "IARNET_LOGS__INTERVAL": "1",
        "IARNET_TELEMETRY__ENDPOINT": collector.url,
        "IARNET_TELEMETRY__REQUEST_SAMPLE_RATE": "1",
        "IARNET_TELEMETRY__VIEWER_URL": "https://traces.example.org/trace/{trace_id}",
    }
    with run_node(tmp_path_factory.mktemp("observed"), docker_url, **settings) as made:
        yield made


@pytest.fixture
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    client = docker.APIClient(base_url=docker_url, version="auto")
    yield client
    client.close()


def create_site(directory: Path, *names: str, **scripts: str) -> Repository:
    """Create an application whose components serve CGI scripts. They exit for good once `/tmp/broken` exists."""
    dockerfile = f"FROM {IMAGE}\nCOPY www /www\nRUN chmod +x /www/serve /www/cgi-bin/*\n"
    components = (server(name, "/www/serve") for name in names)
    built = [(name, text.replace(f"image: {IMAGE}", "dockerfile: Dockerfile")) for name, text in components]
    files = {f"www__cgi-bin__{name}": text for name, text in {"fail": FAIL, **scripts}.items()}
    return application(
        directory, *built, Dockerfile=dockerfile, www__serve=SERVE, www__index_DOT_html="ok\n", **files
    )


def read_log(node: NodeProcess, app: str, *options: str) -> list[str]:
    return node.ok("logs", app, "--no-timestamps", *options).out.splitlines()


def test_logs_outlive_deployments_and_stops(node: NodeProcess, repositories: Path) -> None:
    app = "outlived"
    source = application(repositories / app, worker("talker", TALK))
    node.ok("deploy", source.url, "--name", app, "--set", "talker.env.WORD=one")
    between = datetime.now(UTC).isoformat()
    node.ok("deploy", app, "--set", "talker.env.WORD=two")
    node.ok("apps", "stop", app)
    old, new = "talker-r1-0 |", "talker-r2-0 |"
    assert sorted(read_log(node, app)) == [
        *(f"{old} goodbye one", f"{old} hello one", f"{new} goodbye two", f"{new} hello two")
    ]
    assert read_log(node, app, "--search", "HELLO", "--since", between) == [f"{new} hello two"]
    assert read_log(node, app, "--follow", "--since", "1h", "--search", "goodbye o") == [f"{old} goodbye one"]
    time, source_name, _ = node.ok("logs", app, "--tail", "1").out.split(" ", 2)
    assert (datetime.fromisoformat(time) > datetime.fromisoformat(between), source_name) == (True, "talker-r2-0")
    node.ok("apps", "rm", app, "--yes")


def test_logs_outlive_a_container_that_others_remove(
    node: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    app = "force-removed"
    source = application(repositories / app, worker("talker", "sh -c 'cat /proc/sys/kernel/random/uuid; sleep 9999'"))
    node.ok("deploy", source.url, "--name", app)
    [first] = until(lambda: read_log(node, app), "it writes its line")
    database = [*node.data.glob("iarnet.db*")]
    until(lambda: any(first[-36:].encode() in file.read_bytes() for file in database), "the line is copied")
    [container] = node.instances(app).values()
    engine.remove_container(container, force=True)
    until(lambda: len(read_log(node, app)) == 2, "its replacement writes a line")
    assert read_log(node, app)[0] == first
    until(lambda: node.cli("apps", "rm", app, "--yes").code == 0, "healing releases the application's lock")


def test_one_trace_spans_two_components(node: NodeProcess, repositories: Path, collector: Collector) -> None:
    app = "spanned"
    source = create_site(repositories / app, "web", "api", order=CALL_API, context=SHOW_CONTEXT)
    node.ok("deploy", source.url, "--name", app)
    _, trace, span_id, _ = httpx.get(f"{node.address(app, 'web')}/cgi-bin/order", timeout=60).text.split("-")
    until(lambda: collector.has(trace, f"GET {app}/web", f"GET {app}/api"), "both spans arrive")
    outer, inner = sorted(collector.trace(trace), key=lambda span: span.start_time_unix_nano)
    assert (outer.parent_span_id, inner.parent_span_id, inner.span_id.hex()) == (b"", outer.span_id, span_id)
    assert [read_attributes(span)["iarnet.instance"] for span in (outer, inner)] == [
        f"iarnet-{app}-{name}-r1-0" for name in ("web", "api")
    ]
    (line,) = read_log(node, app, "--search", trace)
    assert line.endswith(f"  https://traces.example.org/trace/{trace}")
    node.ok("apps", "rm", app, "--yes")


def test_availability_counts_requests_absence_and_downtime(node: NodeProcess, repositories: Path) -> None:
    def read() -> Any:
        return node.api("GET", f"/api/v1/apps/{app}/availability?window=1h").json()

    app = "available"
    node.ok("deploy", create_site(repositories / app, "web").url, "--name", app)
    address = node.address(app)
    until(lambda: httpx.get(address).is_success and read()["requests"], "requests are counted", 120)
    assert {httpx.get(f"{address}/cgi-bin/fail").status_code for _ in range(3)} == {500}
    until(lambda: read()["failed_requests"] == 3 and read()["up_s"], "the failures are counted", 120)
    before = read()
    assert (before["by_time"], before["by_requests"]) == (1, pytest.approx(1 - 3 / before["requests"]))

    node.kill()
    time.sleep(2)  # the outage to be measured; a node can restart in less than a second
    node.up()
    until(lambda: read()["up_s"] > before["up_s"] + 10, "it is observed again", 120)
    after = read()
    assert after["unobserved_s"] > before["unobserved_s"] + 1
    assert after["worst_case_by_time"] < after["by_time"] == 1
    assert after["failed_requests"] == 3, "Envoy's counters are not added again"

    node.cli("exec", "-a", app, "web", "--", "sh", "-c", "touch /tmp/broken; kill 1")
    until(lambda: read()["down_s"], "the crash loop is downtime", 120)
    assert re.search(rf"{app} +\d[\d.]*% .* 3 of \d+ *\n(?s:.*)period from", node.ok("apps", "availability", app).out)
    assert f'iarnet_availability_ratio{{app="{app}",by="time",window="30d"}} 0.' in node.api("GET", "/metrics").text
    until(lambda: node.cli("apps", "rm", app, "--yes").code == 0, "healing releases the application's lock")
