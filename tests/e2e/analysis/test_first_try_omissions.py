"""A worker runs from the project's Dockerfile, a workspace package is installed, and a reported option works."""

import re
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from tests.support.node.harness import NodeProcess, run_node
from tests.support.node.repository import repository
from tests.unit.analysis.engine.test_first_try_omissions import CELERY, FLASK, STORE, UV_ROOT, below


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as made:
        yield made


def test_the_option_in_a_deployment_note_includes_the_directory(running: NodeProcess, repositories: Path) -> None:
    project = {
        "package.json": '{"scripts": {"start": "node index.js"}}',
        "index.js": "require('http').createServer((q, r) => r.end('ok')).listen(3000);\n",
    }
    files = below("shop", project) | below("admin", project)
    files["compose.yaml"] = 'services:\n  shop:\n    build: shop\n    ports: ["3000"]\n'
    result = running.ok("deploy", repository(repositories / "left-out", **files).url, "--name", "left-out")
    found = re.search(r"To include it, pass (--env) (\S+)", " ".join((result.out + result.err).split()))
    assert found, result

    running.ok("deploy", "left-out", *found.groups())
    running.ok("exec", "-a", "left-out", "admin", "node", "--version")


def test_workspace_package_reaches_its_database(running: NodeProcess, repositories: Path) -> None:
    """Case workspace-package-database."""
    query = "def ask():\n    return str(psycopg.connect(URL).execute('select 6 * 7').fetchone()[0])\n"
    store = STORE | {"till_store/__init__.py": STORE["till_store/__init__.py"] + query}
    app = "from till_store import ask\n" + FLASK.replace('"ok"', "ask()")
    source = repository(repositories / "till", **{"pyproject.toml": UV_ROOT, "app.py": app})
    for path, text in below("store", store).items():  # `repository` would read the `__` of `__init__.py` as a slash
        source.write(path, text)
    source.commit()
    running.ok("deploy", source.url, "--name", "till")
    assert httpx.get(running.address("till", "api")).text == "42"


def test_worker_from_the_dockerfile_runs_tasks(running: NodeProcess, repositories: Path) -> None:
    """Case worker-lost-with-dockerfile."""
    task = "queue.conf.result_backend = os.environ['REDIS_URL']\n@queue.task\ndef send():\n    return 'sent'\n"
    app = "from tasks import send\n" + FLASK.replace('"ok"', "send.delay().get(timeout=25)")
    files = CELERY | {"tasks.py": CELERY["tasks.py"] + task, "app.py": app}
    running.ok("deploy", repository(repositories / "letters", **files).url, "--name", "letters")
    assert httpx.get(running.address("letters", "api"), timeout=60).text == "sent"
