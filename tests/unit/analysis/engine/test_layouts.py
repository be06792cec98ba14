"""Where a project is in its repository changes neither its components nor the files that its image has."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.analysis import Analysis

Files = dict[str, str]
EXAMPLES = Path(__file__).parents[4] / "examples"
ENTRY = "import os\nos.environ.setdefault('DJANGO_SETTINGS_MODULE', 'lab.settings')\n"
DJANGO = {
    "requirements.txt": "django\ngunicorn\ncelery[redis]\n",
    "manage.py": ENTRY,
    "lab/__init__.py": "",
    "lab/wsgi.py": ENTRY,
    "lab/settings.py": "import os\nSECRET_KEY = os.environ['SECRET_KEY']\nALLOWED_HOSTS = ['*']\n"
    "DATABASES = {'default': {'ENGINE': 'django.db.backends.sqlite3', 'NAME': 'db.sqlite3'}}\n",
    "lab/celery.py": "import os\nfrom celery import Celery\napp = Celery('lab', broker=os.environ['REDIS_URL'])\n",
}
FLASK = {"requirements.txt": "flask\n", "app.py": "from flask import Flask\napp = Flask(__name__)\n"}
EXPRESS = {
    "package.json": json.dumps(
        {
            "name": "shop",
            "scripts": {"start": "node server.js", "worker": "node worker.js"},
            "dependencies": {"express": "4", "pg": "8"},
        }
    ),
    "server.js": "new Pool({connectionString: process.env.DATABASE_URL})\nrequire('express')().listen(4000)\n",
    "worker.js": "setInterval(() => fetch(process.env.FEED), 1000)\n",
}
NEST_APP = {"type": "application", "root": "apps/users"}


def read_example(name: str) -> Files:
    paths = (path for path in (EXAMPLES / name).rglob("*") if path.is_file() and "__pycache__" not in path.parts)
    return {str(path.relative_to(EXAMPLES / name)): path.read_text() for path in paths}


PROJECTS: dict[str, Files] = {
    **{name: read_example(name) for name in ("go-hello", "java-hello", "monorepo", "procfile-queue", "static-site")},
    "django": DJANGO,
    "flask": FLASK,
    "fastapi": {
        "pyproject.toml": '[project]\nname = "shop"\ndependencies = ["fastapi", "rq", "redis"]\n',
        "main.py": "import os\nfrom fastapi import FastAPI\nfrom rq import Queue\napp = FastAPI()\n"
        "queue = Queue('mail', connection=os.environ['REDIS_URL'])\n",
    },
    "express": EXPRESS,
    "launcher": {"package.json": '{"scripts": {"start": "npm --prefix api start"}}'}
    | {f"api/{path}": text for path, text in EXPRESS.items()},
    "script": {"run.sh": "cd api && python app.py &\n"} | {f"api/{path}": text for path, text in FLASK.items()},
    "deno": {
        "deno.json": '{"tasks": {"start": "deno run -A main.ts"}}',
        "main.ts": "Deno.serve({ port: 8001 }, h)\n",
    },
    "nest": {
        "package.json": '{"dependencies": {"@nestjs/core": "10"}}',
        "nest-cli.json": json.dumps({"monorepo": True, "projects": {"users": NEST_APP}}),
        "apps/users/src/main.ts": "const app = await NestFactory.create(Users)\nawait app.listen(3001)\n",
    },
}


def move(files: Files, directory: str, keep: Callable[[str], bool] = lambda _: False) -> Files:
    return {path if keep(path) else f"{directory}/{path}": text for path, text in files.items()}


def relocate(files: Files) -> Iterator[tuple[str, Files]]:
    """Yield the name and the files of each layout that the project can have."""
    for directory in ("src", "backend", "apps/x", "demo"):
        yield directory, move(files, directory)
    if "Procfile" not in files and files.keys() & {"requirements.txt", "pyproject.toml"}:
        for directory in ("src", "backend/code"):
            yield f"code in {directory}", move(files, directory, lambda path: not path.endswith(".py"))
    for name in ("api", "store-front", "demo"):
        member = move(files, f"packages/{name}")
        if "server.js" in files:
            yield f"npm member {name}", member | {"package.json": '{"workspaces": ["packages/*"]}'}
            yield (
                f"pnpm member {name}",
                member | {"package.json": "{}", "pnpm-workspace.yaml": "packages: [packages/*]"},
            )
        if "pyproject.toml" in files:
            root = '[project]\nname = "all"\n[tool.uv.workspace]\nmembers = ["packages/*"]\n'
            yield f"uv member {name}", member | {"pyproject.toml": root, "uv.lock": ""}


def analyze_files(files: Files) -> Analysis:
    return analyze(InMemorySourceTree(files))


def summarize(analysis: Analysis) -> list[str]:
    """Describe each component without its name, which follows its directory, and without addresses named after it."""
    addresses = {f"{c.name.upper().replace('-', '_')}_URL" for c in analysis.components if c.build}
    return sorted(
        f"{'server' if c.kind in ('web', 'api') else c.kind} {c.framework or c.image} {[p.port for p in c.ports]} "
        f"{[(v.name, bool(v.secret)) for v in c.env if v.name not in addresses]} {len(c.volumes)}"
        for c in analysis.components
    )


def list_warnings(analysis: Analysis) -> list[str]:
    return [each.message for each in analysis.warnings if each.severity == "warning"]


@pytest.mark.parametrize(
    ("original", "moved"),
    [
        pytest.param(files, moved, id=f"{name}: {layout}")
        for name, files in PROJECTS.items()
        for layout, moved in relocate(files)
    ],
)
def test_layout_keeps_components_and_variables_and_adds_no_warning(original: Files, moved: Files) -> None:
    analysis = analyze_files(moved)
    assert summarize(analysis) == summarize(analyze_files(original))
    assert list_warnings(analysis) == []


@pytest.mark.parametrize("member", ["api", "web"])
@pytest.mark.parametrize("name", ["backend", "orders", "demo", "docs", "tools", "setup"])
def test_renaming_a_workspace_member_keeps_components_and_variables(member: str, name: str) -> None:
    files = PROJECTS["monorepo"]
    before = analyze_files(files)
    after = analyze_files({path.replace(f"apps/{member}/", f"apps/{name}/"): text for path, text in files.items()})
    values = [
        {(c.port and c.port.port, v.name): v.value for c in analysis.components for v in c.env}
        for analysis in (before, after)
    ]
    assert len(after.components) == len(before.components)
    assert values[1] == {
        key: value and value.replace(f"//{member}:", f"//{name}:") for key, value in values[0].items()
    }


def test_django_in_src_of_a_dockerfile_keeps_its_worker_and_key() -> None:
    dockerfile = 'FROM python\nWORKDIR /app\nCOPY . .\nWORKDIR /app/src\nEXPOSE 8000\nCMD ["gunicorn", "lab.wsgi"]\n'
    analysis = analyze_files(move(DJANGO, "src", lambda path: path.endswith(".txt")) | {"Dockerfile": dockerfile})
    components = {component.name: component for component in analysis.components}
    assert components.keys() == {"web", "worker", "redis"}
    assert components["worker"].command == ("celery", "-A", "lab.celery", "worker", "--loglevel", "INFO")
    assert next(variable.secret for variable in components["web"].env if variable.name == "SECRET_KEY")


@pytest.mark.parametrize(
    ("manifest", "step", "is_left_out"),
    [
        ('{"type": "module"}', "", False),
        (
            '{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "5"}}',
            "RUN cd pages && npm run build",
            False,
        ),
        ('{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "5"}}', "", True),
    ],
)
def test_site_in_a_servers_image_is_not_left_out(manifest: str, step: str, is_left_out: bool) -> None:
    files = {
        "compose.yaml": "services: {board: {build: ., ports: ['3000']}}",
        "Dockerfile": f"FROM node\nWORKDIR /srv\nCOPY . .\n{step}\nCMD node server.js\n",
        "package.json": '{"scripts": {"start": "node server.js"}}',
        "server.js": "require('http').createServer().listen(3000)\n",
        "pages/index.html": "<h1>Board</h1>",
        "pages/package.json": manifest,
    }
    assert bool(list_warnings(analyze_files(files))) == is_left_out


BOTH = {("weights", "/weights"), ("weights", "/app/weights")}


@pytest.mark.parametrize(
    ("code", "overlay"),
    [
        ('open("weights/line.json")', BOTH),
        ('open("../weights/line.json")', {("weights", "/weights")}),
        ('Path(__file__).parent.parent / "weights"', BOTH),
        ('open(f"{ROOT}/weights/line.json")', BOTH),
        ("from shared import units", {("shared", "/shared"), ("shared", "/app/shared")}),
        ('open("api/labels.txt")', {("api/labels.txt", "/app/api/labels.txt")}),
        ('open("../admin/public/logo.svg")', {("admin/public", "/admin/public")}),
        ('open("labels.txt")', set()),
        ('open("../.env"), open("../notes.db"), os.path.join(ROOT, "admin")', set()),
        ('app.get("/weights")(lambda: {"weights": 1})', set()),
    ],
)
def test_image_gets_only_the_outside_files_that_the_code_names(code: str, overlay: set[tuple[str, str]]) -> None:
    files = move(FLASK | {"app.py": f"{FLASK['app.py']}{code}\n", "labels.txt": ""}, "api") | move(EXPRESS, "admin")
    others = ("weights/line.json", "shared/units.py", "admin/public/logo.svg", "labels.txt", ".env", "notes.db")
    build = next(c.build for c in analyze_files(files | dict.fromkeys(others, "")).components if c.name == "api")
    assert build
    assert (build.context, set(build.overlay)) == ("api", overlay)
