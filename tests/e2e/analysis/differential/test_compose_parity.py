"""Each project behaves as under Docker Compose, or `iarnet plan` warns about the difference."""

import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

import docker
import httpx
import pytest

from tests.conftest import skip_missing
from tests.e2e.analysis.differential.platforms import Platform, run_docker_compose, run_iarnet
from tests.e2e.analysis.differential.projects import PROJECTS
from tests.support.node.harness import HTTP, NodeProcess, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import exec_output, sweeping_client

pytestmark = pytest.mark.release


MACHINE = Path(__file__).parents[4] / "tools" / "setup" / "machine.py"
SUCCESS = "[exit 0]\n"


@pytest.fixture(scope="module")
def compose_program() -> Path:
    done = subprocess.run([sys.executable, MACHINE, "docker-compose"], capture_output=True, text=True, check=False)
    if done.returncode:
        skip_missing(f"Docker Compose 5 ({done.stderr.strip()[-300:]})")
    return Path(done.stdout.splitlines()[-1]) / "docker-compose"


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with sweeping_client(docker_url, "nobody") as client:
        yield client


@pytest.mark.parametrize("name", PROJECTS)
def test_project_behaves_as_under_docker_compose(
    name: str, running: NodeProcess, repositories: Path, compose_program: Path, engine: docker.APIClient
) -> None:
    project = PROJECTS[name]
    source = repository(repositories / name, **project.files)
    with (
        run_docker_compose(compose_program, running.docker_url, source) as compose,
        run_iarnet(running, source) as iarnet,
    ):
        plan = " ".join(running.ok("plan", iarnet.app).out.split())
        compose.deploy()
        iarnet.deploy()
        expected, actual = (
            run_probes(engine, platform, project.probes) | send_requests(platform, project.requests)
            for platform in (compose, iarnet)
        )
        if project.probes_after_update:
            for path, text in project.update.items():
                source.write(path, text)
            source.replace("compose.yaml", 'RELEASE: "1"', 'RELEASE: "2"').commit()
            for platform, observed in ((compose, expected), (iarnet, actual)):
                service = next(iter(project.probes_after_update.values())).partition(": ")[0]
                old = platform.find_container(service)
                platform.deploy()
                assert platform.find_container(service) != old
                observed |= run_probes(engine, platform, project.probes_after_update)

    for label in (*project.probes, *project.probes_after_update):
        assert expected[label].endswith(SUCCESS), f"the probe {label!r} is broken: {expected[label]}"
        assert expected[label] != SUCCESS, f"the probe {label!r} prints nothing"
    for label, warning in project.reported.items():
        assert actual.pop(label) != expected.pop(label), f"{label!r} no longer differs"
        assert warning in plan
    assert actual == expected, plan


def run_probes(engine: docker.APIClient, platform: Platform, probes: Mapping[str, str]) -> dict[str, str]:
    """Return the output and exit status of each probe."""
    outputs = {}
    for label, probe in probes.items():
        service, _, command = probe.partition(": ")
        script = 'sh -c "$0" 2>&1; echo "[exit $?]"'
        outputs[label] = exec_output(engine, platform.find_container(service), "sh", "-c", script, command)
    return outputs


def send_requests(platform: Platform, requests: Mapping[str, str]) -> dict[str, str]:
    """Return the status, content type and body of each response."""
    responses = {}
    for label, request in requests.items():
        address, _, path = request.partition("/")
        service, _, port = address.partition(":")
        host_port = platform.find_host_port(service, int(port))
        responses[label] = wait_for_response(f"http://127.0.0.1:{host_port}/{path}") if host_port else "not published"
    return responses


def wait_for_response(url: str) -> str:
    """Retry until something answers, because Docker Compose does not wait for a server to listen."""

    def send() -> str:
        try:
            response = HTTP.get(url, headers={"Host": "shop.example"})
        except httpx.TransportError:
            return ""
        return f"{response.status_code} {response.headers.get('content-type')} {response.text}"

    return until(send, f"{url} responds")
