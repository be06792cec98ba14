"""Build arguments and build secrets reach a build, and the secrets are stored nowhere."""

import json
from pathlib import Path

import docker
import httpx
import pytest

from tests.e2e.access.test_secrecy import collect_histories, collect_output, engine, files, find_secrets
from tests.support.node.harness import NodeProcess
from tests.support.node.repository import repository
from tests.unit.analysis.engine.test_first_try_builds import DOCKERFILE

__all__ = ["engine"]  # a fixture


TOKEN, ROTATED = "tok12345", "rotated-token-8d27"


def read_image(node: NodeProcess, engine: docker.APIClient, app: str) -> dict[str, bytes]:
    """Return the running container's configuration, and the history and the archive of its image."""
    [name] = node.instances(app).values()
    container = engine.inspect_container(name)
    history = engine.history(container["Image"])  # type: ignore[no-untyped-call]
    return {"history": json.dumps(history).encode(), "archive": b"".join(engine.get_image(container["Image"]))} | {
        "container": json.dumps(container).encode()
    }


def store_secret(node: NodeProcess, name: str, value: str) -> None:
    node.api("PUT", f"/api/v1/secrets/{name}", {"value": value}).raise_for_status()


@pytest.mark.main_path
def test_settings_reach_the_dockerfile(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    """Case build-settings, with a step that prints the secret."""
    app, dockerfile = f"case-{running.name}", f'{DOCKERFILE}RUN echo "printed $NPM_TOKEN"\nSTOPSIGNAL SIGKILL\n'
    store_secret(running, "case/token", TOKEN)
    running.ok("apps", "import", repository(repositories / "case", Dockerfile=dockerfile).url, "--name", app)
    plain = ("--set", "web.env.NEXT_PUBLIC_SITE=Shop", "--set", "web.env.APP_URL=https://shop.example.org")
    warned = running.ok("deploy", app, *plain, "--secret", "web.env.NPM_TOKEN=case/token")
    assert "--secret web.build.NPM_TOKEN=NAME" in " ".join((warned.out + warned.err).split())
    assert httpx.get(running.address(app)).text == "token_length=0 site=Shop url=https://shop.example.org\n"

    assert "not found" in running.cli("deploy", app, "--secret", "web.build.NPM_TOKEN=case/absent").err
    running.ok("deploy", app, "--secret", "web.build.NPM_TOKEN=case/token", "--set", "web.env.NPM_TOKEN=")
    assert httpx.get(running.address(app)).text == "token_length=8 site=Shop url=https://shop.example.org\n"
    assert "printed ***" in running.api("GET", f"/api/v1/apps/{app}/components/web/build-log").text
    assert find_secrets(read_image(running, engine, app), [TOKEN]) == []
    assert running.api("DELETE", "/api/v1/secrets/case/token").status_code == 409

    instances = running.instances(app)
    running.ok("deploy", app)
    assert running.instances(app) == instances
    store_secret(running, "case/token", ROTATED)
    running.ok("deploy", app)
    assert httpx.get(running.address(app)).text.startswith(f"token_length={len(ROTATED)} ")
    running.ok("deploy", app, "--set", "web.build.args.APP_URL=other")
    assert httpx.get(running.address(app)).text.endswith(" url=other\n")

    visible = read_image(running, engine, app) | collect_output(running, app) | collect_histories(running, app)
    assert find_secrets(visible | files(running), [TOKEN, ROTATED]) == []


def test_install_step_of_a_generated_dockerfile_gets_them(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    app = f"generated-{running.name}"
    scripts = {"start": "node server.js", "postinstall": 'echo "${#NPM_TOKEN} $MIRROR" > installed'}
    server = "require('http').createServer((_, r) => r.end(require('fs').readFileSync('installed'))).listen(3000)"
    source = {"package.json": json.dumps({"name": "web", "scripts": scripts}), "server.js": server}
    manifest = "components: {web: {build: {args: {MIRROR: private}, secrets: [NPM_TOKEN]}}}"
    url = repository(repositories / "generated", **source, **{"iarnet.yaml": manifest}).url
    running.ok("apps", "import", url, "--name", app)
    assert "web.build.NPM_TOKEN=NAME" in running.cli("deploy", app).err
    store_secret(running, "generated/npm", ROTATED)
    running.ok("deploy", app, "--secret", "web.build.NPM_TOKEN=generated/npm")
    assert httpx.get(running.address(app)).text == f"{len(ROTATED)} private\n"
    assert find_secrets(read_image(running, engine, app), [ROTATED]) == []
