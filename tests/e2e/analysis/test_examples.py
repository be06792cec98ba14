"""Every example: deployed, used, changed by a commit, redeployed, stopped, deleted with nothing left."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import httpx
import pytest

from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import Repository, example
from tests.support.providers.docker_engine import exclusive_app_name

pytestmark = pytest.mark.release


@dataclass(frozen=True)
class Example:
    """`use` exercises the application.

    `change` alters exactly the components `changed`, after which `/` contains `shows`. `through` is `cli` or `api`.
    """

    name: str
    through: str
    use: Callable[[httpx.Client], None]
    change: Callable[[Repository], object]
    changed: set[str]
    shows: str


def use_shop(web: httpx.Client) -> None:
    assert web.post("/orders", data={"product": "1"}).is_success
    until(lambda: all(web.get("/status").json().values()), "every part of the shop works")


def use_notes(web: httpx.Client) -> None:
    assert web.post("/notes", data={"text": "remember the milk"}).is_success
    assert "remember the milk" in web.get("/").text


def use_queue(web: httpx.Client) -> None:
    number = web.post("/texts", content="one two two").json()["id"]
    until(lambda: web.get(f"/texts/{number}").json()["status"] == "counted", "the worker has counted")
    assert web.get("/").json()["prepared"], "the release has run before"


def use_pages(web: httpx.Client) -> None:
    assert "oystercatchers" in web.get("/").text
    assert web.get("/about.html").is_success
    assert web.get("/nothing.html").status_code == 404


def use_shelf(web: httpx.Client) -> None:
    assert "Invisible Cities" in web.get("/").text


def use_hello(web: httpx.Client) -> None:
    assert "Hello, you!" in web.get("/you").text


EXAMPLES = [
    Example(
        "shop",
        "cli",
        use_shop,
        lambda r: r.replace("web/page.js", "<title>Shop</title>", "<title>Changed</title>"),
        {"web"},
        "<title>Changed</title>",
    ),
    Example(
        "compose-notes",
        "api",
        use_notes,
        lambda r: r.replace("compose.yaml", "NOTES_TITLE:-Notes", "NOTES_TITLE:-Changed"),
        {"web"},
        "<title>Changed</title>",
    ),
    Example(
        "procfile-queue",
        "cli",
        use_queue,
        lambda r: r.replace("web.py", "POST /texts", "changed"),
        {"web", "worker"},
        "changed",
    ),
    Example(
        "static-site",
        "api",
        use_pages,
        lambda r: r.replace("index.html", "<h1>Field notes</h1>", "<h1>Changed</h1>"),
        {"web"},
        "<h1>Changed</h1>",
    ),
    Example(
        "monorepo",
        "api",
        use_shelf,
        lambda r: r.replace("packages/shared/index.js", ", by ", ", written by "),
        {"web", "api"},
        "Invisible Cities, written by",
    ),
    Example(
        "go-hello",
        "cli",
        use_hello,
        lambda r: r.replace("main.go", 'return "Hello"', 'return "Changed"'),
        {"api"},
        "Changed!",
    ),
    Example(
        "java-hello",
        "api",
        use_hello,
        lambda r: r.replace(
            "src/main/java/org/example/hello/Main.java", '"GREETING", "Hello"', '"GREETING", "Changed"'
        ),
        {"api"},
        "Changed!",
    ),
]


class Driver:
    """The same steps through the command line or the API."""

    def __init__(self, node: NodeProcess, through: str) -> None:
        self.node = node
        self.cli = through == "cli"

    def create(self, source: Repository, app: str) -> None:
        if self.cli:
            self.node.ok("apps", "import", source.url, "--name", app)
        else:
            self.finished("POST", "/api/v1/apps", {"name": app, "url": source.url, "ref": "main"})

    def change(self, app: str, verb: str) -> None:
        if self.cli:
            self.node.ok(*([] if verb == "deploy" else ["apps"]), verb, app)
        else:
            self.finished("POST", f"/api/v1/apps/{app}/{verb}", {})

    def delete(self, app: str) -> None:
        if self.cli:
            self.node.ok("apps", "rm", app, "--yes", "--delete-data")
        else:
            self.finished("DELETE", f"/api/v1/apps/{app}?keep_data=false", None)

    def finished(self, method: str, path: str, body: object) -> None:
        progress = self.node.wait_for_run(self.node.api(method, path, body))
        assert progress["status"] == "succeeded", progress


@pytest.fixture
def app(case: Example) -> Iterator[str]:
    with exclusive_app_name(f"{case.name}-example") as name:
        yield name


@pytest.mark.timeout(900)
@pytest.mark.parametrize("case", EXAMPLES, ids=lambda e: e.name)
def test_example_life_cycle(
    case: Example, app: str, running: NodeProcess, repositories: Path, docker_url: str
) -> None:
    driver = Driver(running, case.through)
    source = example(case.name, repositories)
    driver.create(source, app)
    driver.change(app, "deploy")
    with httpx.Client(base_url=running.address(app), timeout=20, follow_redirects=True) as web:
        case.use(web)
        before = running.containers(app)

        case.change(source)
        source.commit()
        driver.change(app, "deploy")
        assert case.shows in until(lambda: web.get("/").text, "it answers")
        after = running.containers(app)
        assert {c for c in after if after[c] != before.get(c)} == case.changed

    driver.change(app, "stop")
    assert running.instances(app) == {}
    driver.change(app, "start")
    assert case.shows in httpx.get(running.address(app), timeout=20).text
    driver.delete(app)
    assert list_engine_objects(docker_url, app) == []
    assert running.api("GET", f"/api/v1/apps/{app}").status_code == 404
