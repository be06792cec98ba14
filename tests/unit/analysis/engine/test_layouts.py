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
TOP_LEVEL = ("README.md", "requirements.txt", "pyproject.toml")
NEST_APP = {"type": "application", "root": "apps/users"}
NEST = {
    "package.json": '{"dependencies": {"@nestjs/core": "10"}}',
    "nest-cli.json": json.dumps({"monorepo": True, "projects": {"users": NEST_APP}}),
    "tsconfig.json": '{"compilerOptions": {"paths": {"@app/mail": ["libs/mail/src"]}}}',
    "libs/mail/src/index.ts": "export const sender = process.env.SENDER ?? 'shop'\n",
    "apps/users/src/main.ts": "import { sender } from '@app/mail'\n"
    "const app = await NestFactory.create(Users)\nawait app.listen(3001)\n",
}
NX = {
    "package.json": '{"dependencies": {"express": "4"}, "devDependencies": {"nx": "19"}}',
    "nx.json": "{}",
    "apps/orders/project.json": '{"name": "orders", "targets": {"build": {"executor": "@nx/esbuild:esbuild"}}}',
    "apps/orders/src/main.ts": "import express from 'express'\nexpress().listen(3002)\n",
}
GO = {"go.mod": "module example.org/notes\n", "main.go": "package main\nfunc main() { serve() }\n"}
GO_IMAGE = 'FROM golang\nCOPY go.mod main.go ./\nRUN go build -o /notes\nEXPOSE 5230\nCMD ["/notes"]\n'


def move(files: Files, directory: str, keep: Callable[[str], bool] = lambda _: False) -> Files:
    return {path if keep(path) else f"{directory}/{path}": text for path, text in files.items()}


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
    "nest": NEST,
    "nx": NX,
    "no start script": {"package.json": '{"main": "poll.js"}', "poll.js": "setInterval(poll, 1000)\n"},
    "assets": FLASK | {"theme/package.json": '{"main": "menu.js"}', "theme/menu.js": "document.title = 'a'\n"},
    "python launcher": {
        "requirements.txt": "flask\n",
        "shelf/__init__.py": FLASK["app.py"],
        "shelf.py": "from shelf import app\nif __name__ == '__main__': serve(app)\n",
        "README.md": "Open http://localhost:8093.\n",
    },
    "space": {
        "requirements.txt": "pandas\n",
        "page.py": "import view\n",
        "README.md": "---\nsdk: streamlit\napp_file: page.py\n---\n",
    },
    "docker run": GO | {"Dockerfile": GO_IMAGE, "README.md": "docker run -v notes:/var/notes me/notes\n"},
    "packaging": GO | {"scripts/Dockerfile": GO_IMAGE},
    "examples": FLASK | move(EXPRESS, "examples/shop"),
    "compose": move(FLASK, "shop")
    | {
        ".env": "COMPOSE_FILE=compose.yaml:live.yaml\n",
        "compose.yaml": "services: {shop: {image: me/shop, ports: ['4000']}}",
        "live.yaml": "services: {cache: {image: 'redis:7'}}",
    },
}


def relocate(files: Files) -> Iterator[tuple[str, Files]]:
    """Yield the name and the files of each layout that the project can have."""
    for directory in ("src", "backend", "apps/x", "demo"):
        yield directory, move(files, directory)
    yield "src below documents", move(files, "src", lambda path: path == "README.md") | {"tests/data.json": "{}"}
    if "Procfile" not in files and files.keys() & {"requirements.txt", "pyproject.toml"}:
        for directory in ("src", "backend/code"):
            yield f"code in {directory}", move(files, directory, lambda path: path in TOP_LEVEL)
    for name in ("api", "store-front", "demo"):
        member = move(files, f"packages/{name}")
        if "package.json" in files and "workspaces" not in files["package.json"]:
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


@pytest.mark.parametrize(("files", "build"), [(NEST, '"nest", "build", "users"'), (NX, '"nx", "build", "orders"')])
def test_monorepo_in_a_workspace_is_built_in_its_own_directory(files: Files, build: str) -> None:
    workspace = move(files, "packages/api") | {"package.json": '{"workspaces": ["packages/*"]}'}
    (image,) = (component.build for component in analyze_files(workspace).components)
    assert image
    assert image.context == "."
    assert f'WORKDIR /app/packages/api\nRUN ["npx", {build}]' in (image.dockerfile_inline or "")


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


@pytest.mark.parametrize(("script", "count"), [("echo \"SECRET_KEY = '$SECRET_KEY'\" > ledger.cfg\n", 1), ("", 2)])
def test_package_with_a_manage_module_and_a_default_key_has_only_true_warnings(script: str, count: int) -> None:
    files = {
        "compose.yaml": "services: {web: {build: ., ports: ['8000'], environment: {SECRET_KEY: k7w2xq}}}",
        "Dockerfile": 'FROM python\nCOPY . .\nCMD ["./boot.sh"]\n',
        "boot.sh": f"{script}gunicorn ledger.web:app\n",
        "requirements.txt": "flask\n",
        "ledger/__init__.py": "",
        "ledger/web.py": FLASK["app.py"],
        "ledger/manage.py": "if __name__ == '__main__': cli()\n",
        "ledger/defaults.py": "SECRET_KEY = 'k7w2xq'\nSESSION_COOKIE_SECURE = True\n",
    }
    codes = [each.code for each in analyze_files(files).warnings if each.severity == "warning"]
    assert codes == ["committed-key"] * count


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
