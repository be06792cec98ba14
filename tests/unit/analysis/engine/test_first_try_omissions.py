"""Nothing is dropped or added silently, and the setting that each report names works."""

import json
import shlex

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.errors import InvalidInput, NothingToRun
from iarnet.models.analysis import PLAN_NOTE_WARNINGS, Analysis, AnalysisWarning
from iarnet.models.app import AppOverrides
from iarnet.models.component import Component
from iarnet.models.variables import with_compose_files

Files = dict[str, str]

LINKCHECK = {
    "linkcheck/check.py": 'print("all links fine")\n',
    "linkcheck/Dockerfile": 'FROM python:3.13-slim\nCOPY check.py .\nCMD ["python", "check.py"]\n',
}
FLASK = 'from flask import Flask\n\napp = Flask(__name__)\n\n\n@app.get("/")\ndef home():\n    return "ok"\n'
DOCKERFILE = (
    "FROM python:3.13-slim\nWORKDIR /app\nCOPY . .\nRUN pip install -r requirements.txt\nEXPOSE 8000\n"
    'CMD ["gunicorn", "-b", "0.0.0.0:8000", "app:app"]\n'
)
API = {"requirements.txt": "flask\ngunicorn\n", "app.py": FLASK, "Dockerfile": DOCKERFILE}
TASKS = 'import os\nfrom celery import Celery\n\nqueue = Celery("letters", broker=os.environ["REDIS_URL"])\n'
CELERY = API | {"requirements.txt": "flask\ngunicorn\ncelery[redis]\n", "tasks.py": TASKS}
EXPRESS = {
    "package.json": '{"scripts": {"start": "node index.js"}, "dependencies": {"express": "4"}}',
    "index.js": "require('express')().listen(3000)\n",
}
WIKI = 'services:\n  wiki:\n    image: nginx:1.27\n    ports: ["8080:80"]\n  store:\n    image: redis:7\n'
BUILDS_API = 'services:\n  api:\n    build: .\n    ports: ["8000:8000"]\n'


def run(files: Files, **variables: str) -> Analysis:
    return analyze(InMemorySourceTree(files), variables=variables)


def by_name(analysis: Analysis) -> dict[str, Component]:
    return {component.name: component for component in analysis.components}


def below(directory: str, files: Files) -> Files:
    return {f"{directory}/{path}": text for path, text in files.items()}


def workload(name: str, image: str, port: int) -> str:
    container = {"name": name, "image": image, "ports": [{"containerPort": port}]}
    spec = json.dumps({"template": {"spec": {"containers": [container]}}})
    return f"---\napiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: {name}}}\nspec: {spec}\n"


def reports(analysis: Analysis) -> list[AnalysisWarning]:
    return [warning for warning in analysis.warnings if "To include it, pass " in warning.message]


def follow(files: Files, message: str) -> Analysis:
    """Analyze again with the options at the end of a message."""
    words = shlex.split(message.rpartition("To include it, pass ")[2])
    options = list(zip(words[::2], words[1::2], strict=True))
    variables = dict(value.split("=", 1) for option, value in options if option == "--env")
    return run(files, **with_compose_files(variables, [v for option, v in options if option == "--compose-file"]))


STOREFRONT = workload("storefront", "acme/storefront:2.1", 8079)
ORDERS = workload("orders", "acme/orders:1.4", 8080)


def test_workloads_run_from_their_images_next_to_an_unrelated_dockerfile() -> None:
    """Case cluster-images-left-out."""
    found = by_name(run(LINKCHECK | {"k8s/app.yaml": STOREFRONT + ORDERS + workload("sessions", "redis:7", 6379)}))
    assert {name: component.image for name, component in found.items()} == {
        "storefront": "acme/storefront:2.1",
        "orders": "acme/orders:1.4",
        "sessions": "redis:7",
        "linkcheck": None,
    }


def test_single_workload_is_not_built_from_an_unrelated_directory() -> None:
    """Case cluster-images-left-out, with only the storefront."""
    found = by_name(run(LINKCHECK | {"k8s/app.yaml": STOREFRONT}))
    assert (found["storefront"].image, found["linkcheck"].ports) == ("acme/storefront:2.1", ())


def test_assumed_source_directory_is_reported() -> None:
    analysis = run(below("backend", API) | {"k8s/app.yaml": workload("shop", "acme/shop:1", 8000)})
    assert by_name(analysis)["shop"].root == "backend"
    assert any(warning.message.endswith("--set shop.image=acme/shop:1") for warning in analysis.warnings)
    assert (
        by_name(apply_overrides(analysis, AppOverrides(values={"shop.image": "acme/shop:1"})))["shop"].build is None
    )


def test_only_compose_file_is_used_without_a_project() -> None:
    """Case compose-in-subfolder, without the link checker."""
    assert set(by_name(run({"deploy/compose/docker-compose.yml": WIKI}))) == {"wiki", "store"}


def test_compose_file_next_to_a_project_is_a_note_of_the_plan() -> None:
    """Case compose-in-subfolder."""
    files = LINKCHECK | {"deploy/compose/docker-compose.yml": WIKI}
    (report,) = reports(run(files))
    assert (report.file, report.severity) == ("deploy/compose/docker-compose.yml", "warning")
    assert report.code in PLAN_NOTE_WARNINGS
    assert {"wiki", "store"} <= set(by_name(follow(files, report.message)))


def test_refusal_lists_the_compose_files() -> None:
    with pytest.raises(NothingToRun, match=r"--compose-file a/compose.yaml.*--compose-file b/compose.yaml"):
        run({"a/compose.yaml": WIKI, "b/compose.yaml": WIKI})


@pytest.mark.parametrize(
    ("files", "file", "severity", "added"),
    [
        (API | {"compose.yaml": BUILDS_API} | LINKCHECK, "linkcheck/Dockerfile", "warning", "linkcheck"),
        (API | {"compose.yaml": BUILDS_API} | below("admin", EXPRESS), "admin/package.json", "warning", "admin"),
        (API | {"compose.yaml": BUILDS_API, "k8s/a.yaml": ORDERS + STOREFRONT.replace("storefront", "api")},
         "k8s/a.yaml", "warning", "orders"),
        (API | {"compose.yaml": BUILDS_API, "Procfile": "clock: python clock.py\n"}, "Procfile", "warning", "clock"),
        (API | {"compose.yaml": BUILDS_API + "  idle:\n    build: .\n    command: sleep infinity\n"},
         "compose.yaml", "info", "idle"),
        (API | {"compose.yaml": BUILDS_API + "  debug:\n    image: nginx\n    profiles: [tools]\n"},
         "compose.yaml", "info", "debug"),
        (API | {"compose.yaml": BUILDS_API,
                "compose.prod.yaml": "services:\n  api: {user: app}\n  db: {image: redis}"},
         "compose.prod.yaml", "info", "db"),
        (API | {"compose.yaml": BUILDS_API + "  db: {image: redis}", "iarnet.yaml": "components:\n  api: {root: .}"},
         "compose.yaml", "info", "db"),
        (API | {"Dockerfile.reports": DOCKERFILE}, "Dockerfile.reports", "info", "reports"),
        (API | below("packages/admin", EXPRESS), "packages/admin/package.json", "warning", "admin"),
        (EXPRESS | below("examples/chat", EXPRESS), "examples/chat/package.json", "info", "chat"),
        (below("storefront", API) | {"k8s/a.yaml": STOREFRONT + ORDERS}, "k8s/a.yaml", "warning", "orders"),
        (CELERY | {"compose.yaml": BUILDS_API}, "tasks.py", "warning", "worker"),
        (CELERY | {"Procfile": "web: gunicorn app:app\n"}, "tasks.py", "warning", "worker"),
        (CELERY | {"Dockerfile": DOCKERFILE + 'CMD ["supervisord"]\n'}, "tasks.py", "warning", "worker"),
    ],
)  # fmt: skip
def test_reported_setting_includes_what_is_left_out(files: Files, file: str, severity: str, added: str) -> None:
    before = run(files)
    (report,) = [each for each in reports(before) if "IARNET_DECLARATION" not in each.message]
    assert (report.file, report.severity) == (file, severity)
    after = follow(files, report.message)
    assert set(by_name(after)) - set(by_name(before)) == {added}
    assert set(by_name(before)) <= set(by_name(after))
    assert report not in after.warnings


def test_outranked_declaration_can_be_selected() -> None:
    files = API | {"compose.yaml": BUILDS_API, "Procfile": "web: gunicorn app:app --workers 3\n"}
    (report,) = reports(run(files))
    selected = follow(files, report.message)
    assert selected.components[0].start_command == "gunicorn app:app --workers 3"
    (back,) = reports(selected)
    assert back.file == "compose.yaml"
    assert set(by_name(follow(files, back.message))) == {"api"}


def test_report_keeps_what_is_already_included() -> None:
    files = API | below("admin", EXPRESS) | below("chat", EXPRESS)
    (report,) = reports(run(files, IARNET_INCLUDE="admin"))
    assert set(by_name(follow(files, report.message))) == {"api", "admin", "chat"}


def test_included_service_keeps_its_dependencies() -> None:
    compose = BUILDS_API + "  idle:\n    build: .\n    command: sleep infinity\n    depends_on: [api]\n"
    edges = run(API | {"compose.yaml": compose}, IARNET_INCLUDE="idle").edges
    assert [(edge.from_, edge.to) for edge in edges] == [("idle", "api")]


@pytest.mark.parametrize("variables", [{"IARNET_INCLUDE": "admn"}, {"IARNET_DECLARATION": "kubernetes"}])
def test_setting_without_effect_is_refused(variables: dict[str, str]) -> None:
    with pytest.raises(InvalidInput) as raised:
        run(API | below("admin", EXPRESS), **variables)
    assert raised.value.where in variables


def test_settings_do_not_reach_components() -> None:
    analysis = apply_overrides(run(API), AppOverrides(values={"*.env.IARNET_INCLUDE": "api"}))
    assert "IARNET_INCLUDE" not in [variable.name for variable in analysis.components[0].env]


def test_dockerfile_does_not_hide_the_celery_worker() -> None:
    """Case worker-lost-with-dockerfile."""
    analysis = run(CELERY)
    found = by_name(analysis)
    assert set(found) == {"api", "worker", "redis"}
    worker = found["worker"]
    assert (worker.kind, worker.build, worker.ports) == ("worker", found["api"].build, ())
    assert worker.command == ("celery", "-A", "tasks:queue", "worker", "--loglevel", "INFO")
    assert ("worker", "redis") in [(edge.from_, edge.to) for edge in analysis.edges]
    assert not reports(analysis)


@pytest.mark.parametrize(
    ("files", "command"),
    [
        (API | {"requirements.txt": "flask\nrq\n", "jobs.py": "from rq import Queue\nq = Queue('mail')\n"},
         "rq worker --url $REDIS_URL mail"),
        (API | {"requirements.txt": "flask\ndramatiq[redis]\n",
                "jobs.py": "import dramatiq\n@dramatiq.actor\ndef send(): pass\n"}, "dramatiq jobs"),
        (CELERY | {"Dockerfile": DOCKERFILE + "CMD uv run gunicorn app:app\n"}, "uv run celery -A tasks:queue"),
        ({"requirements.txt": "flask\ncelery[redis]\n", "src/app.py": FLASK, "src/tasks.py": TASKS,
          "Dockerfile": DOCKERFILE.replace("COPY . .", "COPY requirements.txt .\nCOPY src/ .")},
         "celery -A tasks:queue"),
        ({"Gemfile": "gem 'rails'\ngem 'sidekiq'\n", "config.ru": "run Rails.application\n",
          "Dockerfile": 'FROM ruby:3.3\nCOPY . .\nEXPOSE 3000\nCMD ["bin/rails", "server"]\n'},
         "bundle exec sidekiq"),
        (EXPRESS | {"package.json": EXPRESS["package.json"].replace('"start"', '"worker": "node jobs.js", "start"'),
                    "jobs.js": "", "Dockerfile": 'FROM node:22\nWORKDIR /app\nCOPY . .\nCMD ["node", "index.js"]\n'},
         "npm run worker"),
    ],
)  # fmt: skip
def test_other_workers_run_from_the_same_image(files: Files, command: str) -> None:
    worker = by_name(run(files))["worker"]
    assert (worker.start_command or "").startswith(command)
    assert worker.build is not None
    assert (worker.build.dockerfile, worker.entrypoint, worker.ports) == ("Dockerfile", (), ())


@pytest.mark.parametrize(
    ("files", "workers"),
    [
        ({"compose.yaml": BUILDS_API + "  jobs:\n    build: .\n    command: celery -A tasks worker\n"}, 1),
        (
            {
                "Dockerfile": DOCKERFILE + "CMD ./start.sh\n",
                "start.sh": "celery -A tasks worker &\ngunicorn app:app\n",
            },
            0,
        ),
        ({"tasks.py": TASKS + "queue.conf.beat_schedule = {}\n"}, 2),
    ],
)
def test_each_worker_runs_once(files: Files, workers: int) -> None:
    analysis = run(CELERY | files)
    assert [component.kind for component in analysis.components].count("worker") == workers
    assert not reports(analysis)


@pytest.mark.parametrize(
    ("files", "name"),
    [
        ({"compose.yaml": "services:\n  wiki:\n    image: nginx\n    volumes: ['./site:/usr/share/nginx/html:ro']\n",
          "site/index.html": "<html></html>"}, "wiki"),
        ({"compose.yaml": "services:\n  chat: {image: node, command: node /app, volumes: ['./js:/app']}\n",
          **below("js", EXPRESS)}, "chat"),
        ({"proxy/Dockerfile": "FROM nginx\nCOPY site /usr/share/nginx/html\nEXPOSE 80\n",
          "site/index.html": "<html></html>"}, "proxy"),
    ],
)  # fmt: skip
def test_directory_of_a_declared_service_is_not_a_second_component(files: Files, name: str) -> None:
    analysis = run(files)
    assert set(by_name(analysis)) == {name}
    assert {report.severity for report in reports(analysis)} <= {"info"}


def test_copying_the_whole_workspace_does_not_hide_other_members() -> None:
    dockerfile = 'FROM node:22\nCOPY apps apps\nCMD ["node", "apps/api"]\n'
    files = below("apps/api", EXPRESS | {"Dockerfile": dockerfile}) | below("apps/admin", EXPRESS)
    assert set(by_name(run(files))) == {"api", "admin"}


STORE = {
    "pyproject.toml": '[project]\nname = "till-store"\nversion = "0.1.0"\ndependencies = ["psycopg[binary]"]\n',
    "till_store/__init__.py": 'import os\nimport psycopg\n\nURL = os.environ["DATABASE_URL"]\n',
}
UV_ROOT = (
    '[project]\nname = "till"\nversion = "0.1.0"\ndependencies = ["flask", "till-store"]\n'
    '[tool.uv.workspace]\nmembers = ["store"]\n[tool.uv.sources]\ntill-store = { workspace = true }\n'
)
GO_STORE = {
    "store/go.mod": "module example.org/store\n\nrequire github.com/lib/pq v1.10.9\n",
    "store/db.go": 'package store\n\nimport _ "github.com/lib/pq"\n\nvar URL = os.Getenv("DATABASE_URL")\n',
    "api/main.go": 'package main\n\nimport "example.org/store"\n\nfunc main() { http.ListenAndServe(":80", nil) }\n',
}
NODE_STORE = {
    "store/package.json": '{"name": "@till/store", "dependencies": {"pg": "8"}}',
    "store/lib/db.js": "exports.url = process.env.DATABASE_URL\n",
}
JAVA = {
    "api/src/main/java/Main.java": "@SpringBootApplication class Main { public static void main(String[] a) {} }",
    "store/src/main/java/Db.java": 'class Db { String url = System.getenv("DATABASE_URL"); }',
}


def pom(name: str, *dependencies: str) -> str:
    parts = (each.split(":") for each in dependencies)
    listed = "".join(f"<dependency><groupId>{g}</groupId><artifactId>{a}</artifactId></dependency>" for g, a in parts)
    parent = "<parent><groupId>till</groupId><artifactId>till</artifactId></parent>"
    return f"<project>{parent}<artifactId>{name}</artifactId><dependencies>{listed}</dependencies></project>"


WORKSPACES = {
    "uv": {"pyproject.toml": UV_ROOT, "app.py": FLASK, **below("store", STORE)},
    "uv-locked": {"pyproject.toml": UV_ROOT, "uv.lock": "", "app.py": FLASK, **below("store", STORE)},
    "poetry": {
        "api/pyproject.toml": '[tool.poetry.dependencies]\nflask = "*"\ntill-store = { path = "../store" }\n',
        "api/app.py": FLASK, **below("store", STORE)},
    "pip": {"api/requirements.txt": "flask\n-e ../store\n", "api/app.py": FLASK, **below("store", STORE)},
    "npm": NODE_STORE | EXPRESS | {"package.json": json.dumps({
        "private": True, "workspaces": ["store"], "scripts": {"start": "node index.js"},
        "dependencies": {"express": "4", "@till/store": "*"}})},
    "pnpm": NODE_STORE | below("api", EXPRESS) | {
        "package.json": "{}", "pnpm-workspace.yaml": "packages:\n  - api\n  - store\n",
        "api/package.json": EXPRESS["package.json"].replace('"express"', '"@till/store": "workspace:*", "express"')},
    "go-replace": GO_STORE | {"api/go.mod":
        "module example.org/api\n\nrequire example.org/store v0.0.0\n\nreplace example.org/store => ../store\n"},
    "go-work": GO_STORE | {"api/go.mod": "module example.org/api\n", "go.work": "use (\n\t./api\n\t./store\n)\n"},
    "cargo": {
        "Cargo.toml": '[workspace]\nmembers = ["api", "store"]\n',
        "api/Cargo.toml": '[package]\nname = "api"\n[dependencies]\naxum = "0.7"\nstore = { path = "../store" }\n',
        "api/src/main.rs": "fn main() {}\n",
        "store/Cargo.toml": '[package]\nname = "store"\n[dependencies]\ntokio-postgres = "0.7"\n',
        "store/src/lib.rs": 'pub fn url() -> String { std::env::var("DATABASE_URL").unwrap() }\n'},
    "maven": JAVA | {
        "pom.xml": "<project><artifactId>till</artifactId><modules><module>api</module><module>store</module>"
                   "</modules></project>",
        "api/pom.xml": pom("api", "till:till-store", "org.springframework.boot:spring-boot-starter-web"),
        "store/pom.xml": pom("till-store", "org.postgresql:postgresql")},
    "gradle": JAVA | {
        "settings.gradle": "include 'api', 'store'\n",
        "api/build.gradle": "dependencies {\n  implementation project(':store')\n"
                            "  implementation 'org.springframework.boot:spring-boot-starter-web'\n}\n",
        "store/build.gradle": "dependencies {\n  implementation 'org.postgresql:postgresql:42.7.3'\n}\n"},
    "dotnet": {
        "Api/Api.csproj":
            '<Project Sdk="Microsoft.NET.Sdk.Web"><ProjectReference Include="..\\Db\\Db.csproj" /></Project>',
        "Db/Db.csproj": '<Project Sdk="Microsoft.NET.Sdk"><PackageReference Include="Npgsql" /></Project>',
        "Db/Db.cs": 'class Db { string Url = Environment.GetEnvironmentVariable("DATABASE_URL"); }'},
}  # fmt: skip


@pytest.mark.parametrize("tool", WORKSPACES)
def test_needs_of_a_workspace_package_count_for_its_dependent(tool: str) -> None:
    """Case workspace-package-database (`uv`), and the same layout with other tools."""
    analysis = run(WORKSPACES[tool])
    program, database = analysis.components
    assert database.name == "postgres"
    assert "postgres:5432" in ({variable.name: variable.value for variable in program.env}["DATABASE_URL"] or "")
    assert any(e.fact == f"{program.name}.env.DATABASE_URL" and "/" in e.file for e in analysis.evidence)
    assert not reports(analysis)


def test_unused_workspace_package_adds_nothing() -> None:
    files = WORKSPACES["uv"] | {"pyproject.toml": UV_ROOT.replace(', "till-store"', "")}
    assert len(run(files).components) == 1


def test_packages_may_depend_on_each_other() -> None:
    cycle = STORE["pyproject.toml"].replace('"psycopg', '"till", "psycopg')
    assert "postgres" in by_name(run(WORKSPACES["uv"] | {"store/pyproject.toml": cycle}))
