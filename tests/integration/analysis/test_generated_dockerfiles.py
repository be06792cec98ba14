"""Generated Dockerfiles, built and run on a real engine with the same hardening as a deployment."""

import asyncio
import http.client
import io
import json
import os
import re
import tarfile
import time
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import docker
import docker.errors
import pytest

from iarnet.analysis.base import ProjectProfile
from iarnet.analysis.ecosystems.detector_registry import ECOSYSTEMS
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.repo_files import CachedRepoFiles
from iarnet.models.image import BuildRequest
from iarnet.providers.builds.build_log import BuildLog
from iarnet.providers.builds.buildkit import run_build
from iarnet.providers.builds.errors import build_failed_error
from tests.conftest import skip_missing

pytestmark = [pytest.mark.needs("docker"), pytest.mark.timeout(600), pytest.mark.release]

HOST = os.environ.get("DOCKER_HOST", "unix:///var/run/docker.sock")
DEADLINE_S = 60
DOCKERFILE_NAME = "Dockerfile.generated"

PACKAGE_JSON = '{"type": "module", "name": "clock", "version": "1.0.0", "scripts": {"start": "node server.js"}%s}'
NODE_SERVER = """
import http from 'node:http'
const server = http.createServer((request, response) => response.end('from node'))
server.listen(process.env.PORT || 3100)
process.on('SIGTERM', () => server.close(() => process.exit(0)))
"""
PYTHON_SERVER = """
import os, signal, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"from python")

signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
ThreadingHTTPServer(("", int(os.environ.get("PORT", "8123"))), Handler).serve_forever()
"""
PYPROJECT = '[project]\nname = "clock"\nversion = "1.0"\nrequires-python = ">=3.9"\ndependencies = []\n'
UV_LOCK = """version = 1
revision = 1
requires-python = ">=3.9"

[[package]]
name = "clock"
version = "1.0"
source = { virtual = "." }
"""
GO_SERVER = """package main

import (
	"fmt"
	"net/http"
	"os"
)

func main() {
	port := os.Getenv("PORT")
	if port == "" {
		port = "8124"
	}
	page, _ := os.ReadFile("layouts/page.html")
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { fmt.Fprintf(w, "from go %s", page) })
	http.ListenAndServe(":"+port, nil)
}
"""
FASTAPI = """
from fastapi import FastAPI

app = FastAPI()

@app.get("/health")
def health():
    return {"well": True}
"""
FLASK = """
import os
import re
from flask import Flask

def create_app():
    app = Flask(__name__)
    app.add_url_rule("/", view_func=lambda: "from flask")
    return app
"""
DJANGO_SETTINGS = """
from pathlib import Path
SECRET_KEY = "of a test"
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "site_.urls"
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.staticfiles"]
STATIC_URL, STATIC_ROOT = "static/", Path(__file__).parent / "static"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": Path(__file__).parent.parent / "db.sqlite3"}}
"""
DJANGO_URLS = """
from django.contrib.auth.models import User
from django.http import HttpResponse
from django.urls import path
urlpatterns = [path("", lambda request: HttpResponse(f"{User.objects.count()} users"))]
"""
JAVA = """package clock;

import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;

public class Clock {
    public static void main(String[] arguments) throws Exception {
        HttpServer server = HttpServer.create(new InetSocketAddress(8126), 0);
        server.createContext("/", exchange -> {
            byte[] body = java.nio.file.Files.readAllBytes(java.nio.file.Path.of("pages/home.txt"));
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
    }
}
"""
POM = """<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>clock</groupId><artifactId>clock</artifactId><version>1</version>
<properties><maven.compiler.source>17</maven.compiler.source><maven.compiler.target>17</maven.compiler.target></properties>
</project>"""


@dataclass(frozen=True)
class Case:
    """A sample application and the response expected at `path`. `image` is a base image that must be present."""

    name: str
    files: Mapping[str, str]
    expected: str
    path: str = "/"
    image: str = "busybox:stable"
    root: str = "."


CASES = (
    Case("python-script", {"server.py": PYTHON_SERVER}, "from python"),
    Case("python-uv", {"pyproject.toml": PYPROJECT, "uv.lock": UV_LOCK, "server.py": PYTHON_SERVER}, "from python"),
    Case("python-pyproject", {"pyproject.toml": PYPROJECT, "server.py": PYTHON_SERVER}, "from python"),
    Case("fastapi", {"requirements.txt": "fastapi\n", "app/main.py": FASTAPI}, "true", "/health"),
    Case("flask-factory", {"requirements.txt": "flask\n", "shop/__init__.py": FLASK}, "from flask"),
    Case(
        "django",
        {
            "requirements.txt": "django\n",
            "manage.py": "import os, sys\nos.environ.setdefault('DJANGO_SETTINGS_MODULE', 'site_.settings')\n"
            "from django.core.management import execute_from_command_line\nexecute_from_command_line(sys.argv)\n",
            "site_/__init__.py": "",
            "site_/settings.py": DJANGO_SETTINGS,
            "site_/urls.py": DJANGO_URLS,
            "site_/wsgi.py": "import os\nos.environ.setdefault('DJANGO_SETTINGS_MODULE', 'site_.settings')\n"
            "from django.core.wsgi import get_wsgi_application\napplication = get_wsgi_application()\n",
        },
        "0 users",
    ),
    Case("node-npm", {"package.json": PACKAGE_JSON % "", "server.js": NODE_SERVER}, "from node"),
    Case(
        "node-npm-locked",
        {
            "package.json": PACKAGE_JSON % "",
            "package-lock.json": '{"name": "clock", "version": "1.0.0", "lockfileVersion": 3, "packages": {}}',
            "server.js": NODE_SERVER,
        },
        "from node",
    ),
    Case("node-yarn", {"package.json": PACKAGE_JSON % "", "yarn.lock": "", "server.js": NODE_SERVER}, "from node"),
    Case(
        "node-pnpm",
        {
            "package.json": PACKAGE_JSON % "",
            "pnpm-lock.yaml": "lockfileVersion: '9.0'\n\nimporters:\n\n  .: {}\n",
            "server.js": NODE_SERVER,
        },
        "from node",
    ),
    Case(
        "node-express",
        {
            "package.json": PACKAGE_JSON.replace("type", "kind") % ', "dependencies": {"express": "4"}',
            "server.js": "const app = require('express')()\napp.get('/health', (q, r) => r.send('well'))\n"
            "const server = app.listen(8127)\nprocess.on('SIGTERM', () => server.close(() => process.exit(0)))\n",
        },
        "well",
        "/health",
    ),
    Case(
        "node-workspace",
        {
            "package.json": '{"name": "all", "private": true, "workspaces": ["apps/*"]}',
            "apps/web/package.json": PACKAGE_JSON % "",
            "apps/web/server.js": NODE_SERVER,
        },
        "from node",
        root="apps/web",
    ),
    Case(
        "vite",
        {
            "package.json": '{"name": "page", "scripts": {"dev": "vite", "build": "vite build"},'
            ' "devDependencies": {"vite": "^5"}}',
            "index.html": '<title>A page</title><script type="module" src="/src/main.js"></script>',
            "src/main.js": "document.title = import.meta.env.VITE_TITLE",
        },
        "A page",
        "/some/route",
    ),
    Case(
        "go",
        {
            "go.mod": "module example.org/clock\n\ngo 1.21\n",
            "main.go": GO_SERVER,
            "layouts/page.html": "with a page",
        },
        "from go with a page",
    ),
    Case(
        "go-commands",
        {
            "go.mod": "module example.org/clock\n\ngo 1.21\n",
            "cmd/server/main.go": GO_SERVER,
            "cmd/tool/main.go": "package main\n\nfunc main() {\n}\n",
        },
        "from go",
    ),
    Case("static", {"index.html": "<title>Plain</title>", "about.html": "About us"}, "About us", "/about"),
    Case(
        "hugo",
        {
            "hugo.toml": 'baseURL = "/"\ntitle = "Made by Hugo"\n',
            "layouts/index.html": "<h1>{{ .Site.Title }}</h1>",
        },
        "Made by Hugo",
    ),
    Case(
        "java",
        {"pom.xml": POM, "src/main/java/clock/Clock.java": JAVA, "pages/home.txt": "from java"},
        "from java",
        image="maven:3-eclipse-temurin-17",
    ),
)


@pytest.fixture(scope="module")
def engine() -> Iterator[docker.DockerClient]:
    try:
        client = docker.DockerClient(base_url=HOST, version="auto", timeout=300)
    except docker.errors.DockerException:
        skip_missing("a Docker engine")
    yield client
    client.close()


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_serves_on_its_port_and_stops_on_sigterm(engine: docker.DockerClient, case: Case) -> None:
    _require_image(engine, case.image)
    profile = detect_profile(case.files, case.root)
    assert profile.generated_dockerfile
    with (
        built_image(engine, case.files, profile.generated_dockerfile) as tag,
        running_container(engine, tag, profile) as container,
    ):
        if profile.migration_command:  # A deployment runs it in the release phase.
            migration = container.exec_run(["/bin/sh", "-c", profile.migration_command])
            assert migration.exit_code == 0, migration.output
        assert case.expected in wait_for_response(container, profile.ports[0].port, case.path)
        assert process_user(container) not in ("0", "root")
        container.stop(timeout=30)
        container.reload()
        killed = container.attrs["State"]["ExitCode"] == 137
        assert not killed, "the program ignored SIGTERM"


def test_static_site_serves_directories_and_404(engine: docker.DockerClient) -> None:
    files = {"index.html": "Plain", "folder/index.html": "A folder"}
    profile = detect_profile(files)
    with (
        built_image(engine, files, profile.generated_dockerfile or "") as tag,
        running_container(engine, tag, profile) as container,
    ):
        assert "404" in wait_for_response(container, 8080, "/nothing")
        assert "A folder" in wait_for_response(container, 8080, "/folder/")
        assert "Location: /folder/" in wait_for_response(container, 8080, "/folder")


def test_shell_command_execs_the_program(engine: docker.DockerClient) -> None:
    files = {"server.py": PYTHON_SERVER}
    profile = detect_profile(files, start="export WORD=1; PORT=$PORT python server.py")
    with (
        built_image(engine, files, profile.generated_dockerfile or "") as tag,
        running_container(engine, tag, profile) as container,
    ):
        assert "from python" in wait_for_response(container, profile.ports[0].port, "/")
        assert "server.py" in container.top()["Processes"][0][-1]
        assert len(container.top()["Processes"]) == 1


def test_the_second_build_takes_dependencies_from_the_cache(engine: docker.DockerClient) -> None:
    files = {"requirements.txt": "flask\n", "app.py": "from flask import Flask\napp = Flask(__name__)\n"}
    dockerfile = detect_profile(files).generated_dockerfile or ""
    changed = {**files, "app.py": f"{files['app.py']}# {uuid.uuid4().hex}\n"}
    with built_image(engine, files, dockerfile) as name:
        log = build(changed, dockerfile, f"{name}:changed")
    installed = next(line for line in log if '"pip", "install", "--requirement"' in line)
    copied = next(line for line in log if "COPY --chown" in line)
    assert installed.endswith("(cached)")
    assert not copied.endswith("(cached)")


VERSION_SERVER = """
from importlib.metadata import version
from starlette.applications import Starlette
from starlette.responses import PlainTextResponse

app = Starlette()
app.add_route("/", lambda request: PlainTextResponse(f"websockets {version('websockets')}"))
"""
# The current uvicorn[standard], which the image adds, requires a later version of websockets.
PINS = ("starlette", "websockets==12.0")
LOCKED_PYPROJECT = PYPROJECT.replace("[]", json.dumps(PINS)).replace("3.9", "3.11")


@pytest.mark.parametrize(
    ("command", "lock", "manifest", "text"),
    [
        ("uv lock", "uv.lock", "pyproject.toml", LOCKED_PYPROJECT),
        ("poetry lock", "poetry.lock", "pyproject.toml", LOCKED_PYPROJECT),
        ("pdm lock", "pdm.lock", "pyproject.toml", LOCKED_PYPROJECT),
        ("pipenv lock", "Pipfile.lock", "Pipfile", '[packages]\nstarlette = "*"\nwebsockets = "==12.0"\n'),
        ("uv pip compile --generate-hashes -o requirements.txt a.in", "requirements.txt", "a.in", "\n".join(PINS)),
    ],
    ids=["uv", "poetry", "pdm", "pipenv", "hashes"],
)
def test_added_server_keeps_the_locked_versions(
    engine: docker.DockerClient, command: str, lock: str, manifest: str, text: str
) -> None:
    tool = command.split()[0].replace("pdm", "pdm[locked]")
    steps = f"FROM python:3.12-slim\nRUN pip install {tool}\nWORKDIR /app\nCOPY . .\nRUN {command}\n"
    with built_image(engine, {manifest: text}, steps) as tag:
        content = engine.containers.run(tag, ["cat", lock], remove=True).decode()
    # An import that the lock file lacks must not make pip ask for its hash.
    files = {manifest: text, lock: content, "main.py": f"{VERSION_SERVER}def fetch():\n    import markdown\n"}
    assert "websockets 12.0" in request_page(engine, files)


@pytest.mark.parametrize(
    "requirements",
    ["starlette==0.27.0\nanyio==3.3.4\nidna==3.7\nsniffio==1.3.1\n", "starlette==0.27.0\n"],
    ids=["frozen with a conflict", "without indirect dependencies"],
)
def test_installs_pinned_requirements(engine: docker.DockerClient, requirements: str) -> None:
    files = {"requirements.txt": f"{requirements}websockets==12.0\n", "main.py": VERSION_SERVER}
    assert "websockets 12.0" in request_page(engine, files)


@pytest.mark.parametrize(
    ("lock", "text"),
    [
        ("package-lock.json", '{"lockfileVersion": 3, "packages": {}}'),
        ("yarn.lock", ""),
        ("yarn.lock", "__metadata:\n  version: 6\n"),
        ("pnpm-lock.yaml", "lockfileVersion: '9.0'\n\nimporters:\n\n  .: {}\n"),
    ],
    ids=["npm", "yarn", "yarn 3", "pnpm"],
)
def test_outdated_lock_file_fails_with_a_remedy_that_works(engine: docker.DockerClient, lock: str, text: str) -> None:
    files = {"package.json": PACKAGE_JSON % ', "dependencies": {"ms": "2"}', lock: text, "server.js": NODE_SERVER}
    spec = analyze(InMemorySourceTree(files)).components[0].build
    assert spec
    output = BuildLog(lambda _: None, redact=str)
    context = build_context({**files, DOCKERFILE_NAME: spec.dockerfile_inline or ""})
    asyncio.run(run_build(HOST, context, output.add_message, dockerfile=DOCKERFILE_NAME, tag="iarnet-test-refused"))
    hint = build_failed_error(BuildRequest.model_construct(component="web", build=spec), output, {}).hint
    variables = dict(re.findall(r"`--env (\w+)=(\w+)`", hint))
    assert variables, "\n".join(output.finish())
    spec = analyze(InMemorySourceTree(files), variables=variables).components[0].build
    assert spec
    with built_image(engine, files, spec.dockerfile_inline or "") as tag:
        assert engine.containers.run(tag, ["node", "-p", "require('ms')('2s')"], remove=True).strip() == b"2000"


def request_page(engine: docker.DockerClient, files: Mapping[str, str]) -> str:
    profile = detect_profile(files)
    with (
        built_image(engine, files, profile.generated_dockerfile or "") as tag,
        running_container(engine, tag, profile) as container,
    ):
        return wait_for_response(container, profile.ports[0].port, "/")


def detect_profile(files: Mapping[str, str], root: str = ".", start: str | None = None) -> ProjectProfile:
    view = CachedRepoFiles(InMemorySourceTree(files))
    found = (ecosystem.detect(view, root, start) for ecosystem in ECOSYSTEMS)
    return next(profile for profile in found if profile and profile.runnable)


@contextmanager
def built_image(engine: docker.DockerClient, files: Mapping[str, str], dockerfile: str) -> Iterator[str]:
    name = f"iarnet-test-generated-{uuid.uuid4().hex[:12]}"
    try:
        build(files, dockerfile, name)
        yield name
    finally:
        for image in engine.images.list(name=name):
            engine.images.remove(image.id, force=True)


def build(files: Mapping[str, str], dockerfile: str, tag: str) -> list[str]:
    """Build an image and return the build log."""
    log: list[str] = []
    output = BuildLog(log.append, redact=str)
    asyncio.run(
        run_build(
            HOST,
            build_context({**files, DOCKERFILE_NAME: dockerfile}),
            output.add_message,
            dockerfile=DOCKERFILE_NAME,
            tag=tag,
        )
    )
    assert not output.error, "\n".join(output.finish())
    return log


def build_context(files: Mapping[str, str]) -> io.BytesIO:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, text in files.items():
            info = tarfile.TarInfo(name)
            info.size = len(text.encode())
            archive.addfile(info, io.BytesIO(text.encode()))
    buffer.seek(0)
    return buffer


@contextmanager
def running_container(engine: docker.DockerClient, tag: str, profile: ProjectProfile) -> Iterator[Any]:
    container = engine.containers.run(
        tag,
        detach=True,
        cap_drop=["ALL"],
        security_opt=["no-new-privileges"],
        pids_limit=256,
        mem_limit=profile.resources.memory_bytes if profile.resources else None,
        environment={v.name: v.value for v in profile.env if v.value is not None},
        ports={f"{port.port}/tcp": ("127.0.0.1", None) for port in profile.ports},
    )
    try:
        yield container
    finally:
        container.remove(force=True, v=True)


def wait_for_response(container: Any, port: int, path: str) -> str:
    """Poll until the container responds, and return the status line, headers and body."""
    deadline = time.monotonic() + DEADLINE_S
    while (response := _try_request(container, port, path)) is None:
        logs = container.logs(tail=30).decode()
        assert container.status in ("created", "running"), f"the container exited: {logs}"
        assert time.monotonic() < deadline, f"no response on port {port}: {logs}"
        time.sleep(0.2)
    return response


def _try_request(container: Any, port: int, path: str) -> str | None:
    container.reload()
    published = container.ports.get(f"{port}/tcp")
    try:
        return _get(int(published[0]["HostPort"]), path) if published else None
    except (OSError, http.client.HTTPException):
        return None


def _get(port: int, path: str) -> str:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    try:
        connection.request("GET", path)
        response = connection.getresponse()
        headers = "\n".join(f"{name}: {value}" for name, value in response.getheaders())
        return f"{response.status} {response.reason}\n{headers}\n{response.read().decode()}"
    finally:
        connection.close()


def process_user(container: Any) -> str:
    """Return the user of the container's main process, as the engine's host sees it."""
    top = container.top()
    return str(top["Processes"][0][top["Titles"].index("UID")])


def _require_image(engine: docker.DockerClient, image: str) -> None:
    try:
        engine.images.get(image)
    except docker.errors.ImageNotFound:
        skip_missing(f"the image {image}")
