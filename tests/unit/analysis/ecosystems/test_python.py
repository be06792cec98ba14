import re

import pytest

from iarnet.analysis.ecosystems.python.detector import PythonDetector
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from tests.unit.analysis.ecosystems.detection import (
    detect,
    env_values,
    evidence_for,
    first_port,
    optional_env,
    required_env,
    try_detect,
    warning_codes,
)

DETECTOR = PythonDetector()
FLASK = "from flask import Flask\napp = Flask(__name__)\n"
FASTAPI = "from fastapi import FastAPI\napp = FastAPI()\n"


@pytest.mark.parametrize(
    "files",
    [
        {},
        {"README.md": "python main.py"},
        {"package.json": "{}", "index.js": ""},
        {"scripts/main.py": "print(1)"},
        {"lib.py": "x = 1"},
    ],
)
def test_ignores_other_directories(files: dict[str, str]) -> None:
    assert try_detect(DETECTOR, files) is None


@pytest.mark.parametrize(
    ("files", "framework", "kind", "start", "expected_port"),
    [
        (
            {"requirements.txt": "fastapi\n", "main.py": FASTAPI},
            "fastapi", "api", "uvicorn main:app --host 0.0.0.0 --port 8000", 8000,
        ),
        (
            {"requirements.txt": "fastapi\n", "app/main.py": "from app.db import x\n" + FASTAPI, "app/db.py": ""},
            "fastapi", "api", "uvicorn app.main:app --host 0.0.0.0 --port 8000", 8000,
        ),
        (
            {"requirements.txt": "fastapi\n", "app/main.py": "from db import x\n" + FASTAPI, "app/db.py": ""},
            "fastapi", "api", "uvicorn --app-dir app main:app --host 0.0.0.0 --port 8000", 8000,
        ),
        (
            {"pyproject.toml": "[project]\n", "src/shop/__init__.py": "", "src/shop/web.py": FASTAPI},
            "fastapi", "api", "uvicorn --app-dir src shop.web:app --host 0.0.0.0 --port 8000", 8000,
        ),
        (
            {"requirements.txt": "fastapi\n", "main.py": "import fastapi as f\ndef make():\n  return f.FastAPI()\n"},
            "fastapi", "api", "uvicorn --factory main:make --host 0.0.0.0 --port 8000", 8000,
        ),
        (
            {
                "requirements.txt": "flask\n",
                "shop/__init__.py": "import flask\ndef create_app():\n  a = flask.Flask('a')\n  return a\n",
                "wsgi.py": "from shop import create_app\napplication = create_app()\n",
            },
            "flask", "api", "gunicorn --bind 0.0.0.0:8000 wsgi:application", 8000,
        ),
        (
            {"requirements.txt": "flask\n", "app.py": "from flask import render_template\n" + FLASK},
            "flask", "web", "gunicorn --bind 0.0.0.0:8000 app:app", 8000,
        ),
        (
            {"requirements.txt": "flask\n", "app.py": FLASK + "if __name__ == '__main__':\n    app.run(port=8055)\n"},
            "flask", "api", "gunicorn --bind 0.0.0.0:8055 app:app", 8055,
        ),
        (
            {"requirements.txt": "starlette\n", "app.py": "import starlette.applications as s\na = s.Starlette()\n"},
            "starlette", "api", "uvicorn app:a --host 0.0.0.0 --port 8000", 8000,
        ),
        (
            {"requirements.txt": "streamlit\n", "app.py": "import streamlit as st\nst.title('x')\n"},
            "streamlit", "web",
            "streamlit run app.py --server.address 0.0.0.0 --server.port 8501 --server.headless true", 8501,
        ),
        (
            {"requirements.txt": "gradio\n", "app.py": "import gradio as g\nd = g.Interface(str)\nd.launch()\n"},
            "gradio", "web", "python app.py", 7860,
        ),
        (
            {"requirements.txt": "dash\n", "app.py": "import dash\napp = dash.Dash()\n"},
            "dash", "web", "gunicorn --bind 0.0.0.0:8050 app:app.server", 8050,
        ),
        (
            {"requirements.txt": "aiohttp\n", "app.py": "from aiohttp import web\nweb.run_app(a(), port=8090)\n"},
            None, "api", "python app.py", 8090,
        ),
        (
            {"server.py": "from http.server import HTTPServer as S\nS(('', 8070), H).serve_forever()\n"},
            None, "api", "python server.py", 8070,
        ),
        ({"requirements.txt": "celery\n", "tasks.py": "from celery import Celery\napp = Celery('t')\n"},
         "celery", "worker", "celery -A tasks worker --loglevel INFO", None),
        ({"requirements.txt": "dramatiq\n", "tasks.py": "import dramatiq\n@dramatiq.actor\ndef a(): pass\n"},
         "dramatiq", "worker", "dramatiq tasks", None),
        ({"requirements.txt": "rq\nredis\n", "jobs.py": "from rq import Queue\nq = Queue('mail', connection=c)\n"},
         "rq", "worker", "rq worker --url $REDIS_URL mail", None),
        ({"bot.py": "while True:\n    pass\n"}, None, "worker", "python bot.py", None),
        ({"main.py": "print('done')\n"}, None, "job", "python main.py", None),
        ({"shop/__main__.py": "from . import x\n", "requirements.txt": ""}, None, "job", "python -m shop", None),
    ],
)  # fmt: skip
def test_detects_framework_and_start_command(
    files: dict[str, str], framework: str | None, kind: str, start: str, expected_port: int | None
) -> None:
    profile = detect(DETECTOR, files)
    assert profile.runnable
    assert (profile.framework, profile.kind, profile.start_command) == (framework, kind, start)
    assert first_port(profile) == expected_port


def test_application_from_a_factory_with_arguments() -> None:
    files = {
        "requirements.txt": "-r requirements/web.txt\n",
        "requirements/web.txt": "flask\n",
        "shop.py": "from app import create_app\napp = create_app('production')\n",
        "app/__init__.py": "from flask import Flask\ndef create_app(name):\n    app = Flask(name)\n    return app\n",
    }
    profile = detect(DETECTOR, files)
    assert (profile.framework, profile.start_command) == ("flask", "gunicorn --bind 0.0.0.0:8000 shop:app")


def django(settings: str = "", **more: str) -> dict[str, str]:
    return {
        "requirements.txt": "Django>=5\n",
        "manage.py": "import os\n\nos.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')\n",
        "shop/wsgi.py": "",
        "shop/settings.py": settings,
        **more,
    }


def test_django_migrates_and_then_serves() -> None:
    profile = detect(DETECTOR, django())
    assert profile.framework == "django"
    assert profile.migration_command == "python manage.py migrate --noinput"
    assert profile.start_command == "gunicorn --bind 0.0.0.0:8000 shop.wsgi:application"
    assert evidence_for(profile, "framework") == ("django", "manage.py", 3)


def test_django_without_wsgi_module_uses_asgi() -> None:
    files = {name: text for name, text in django(**{"shop/asgi.py": ""}).items() if name != "shop/wsgi.py"}
    start = detect(DETECTOR, files).start_command or ""
    assert start.endswith("uvicorn --host 0.0.0.0 --port 8000 shop.asgi:application")


def test_django_with_computed_settings_module() -> None:
    chosen = "chosen = 'shop.a' if 'X' in os.environ else 'shop.b'\nos.environ['DJANGO_SETTINGS_MODULE'] = chosen\n"
    profile = detect(DETECTOR, django(**{"manage.py": f"import os\n{chosen}"}))
    assert (profile.start_command or "").endswith("gunicorn --bind 0.0.0.0:8000 shop.wsgi:application")


def test_django_runs_collectstatic_with_static_root() -> None:
    profile = detect(DETECTOR, django("STATIC_ROOT = 'x'\n"))
    assert (profile.start_command or "").startswith("python manage.py collectstatic --noinput; ")


def test_declared_django_server_gets_collectstatic() -> None:
    static = django("STATIC_ROOT = 'x'\n")
    assert '"python manage.py collectstatic --noinput; exec gunicorn shop.wsgi"' in (
        detect(DETECTOR, static, start="gunicorn shop.wsgi").generated_dockerfile or ""
    )
    assert "manage.py" not in (detect(DETECTOR, static, start="celery -A shop worker").generated_dockerfile or "")


def test_django_in_a_subdirectory_with_channels() -> None:
    files = {f"backend/{name}": text for name, text in django(**{"shop/asgi.py": ""}).items()}
    files["requirements.txt"] = "django\nchannels\n"
    del files["backend/requirements.txt"]
    start = detect(DETECTOR, files).start_command or ""
    assert start.startswith("cd backend && ")
    assert start.endswith("uvicorn --host 0.0.0.0 --port 8000 shop.asgi:application")


def test_celery_worker_and_beat_next_to_the_server() -> None:
    files = {
        "requirements.txt": "fastapi\ncelery[redis]\n",
        "main.py": FASTAPI,
        "jobs.py": "from celery import Celery\nqueue = Celery('x')\nqueue.conf.beat_schedule = {}\n",
    }
    profile = detect(DETECTOR, files)
    assert [worker.start_command for worker in profile.workers] == [
        "celery -A jobs:queue worker --loglevel INFO",
        "celery -A jobs:queue beat --loglevel INFO --schedule /tmp/celerybeat-schedule",
    ]
    assert {worker.kind for worker in profile.workers} == {"worker"}
    assert all(worker.ports == () and worker.generated_dockerfile for worker in profile.workers)
    assert {"celery", "celery[redis]"} <= profile.dependencies


ENV_READS = """
import os
from os import environ, getenv as g
import environ as e
from decouple import config
from pydantic_settings import BaseSettings, SettingsConfigDict
from pydantic import Field

A = os.environ["REQUIRED"]
B = environ.get("OPTIONAL")
C = g("DEFAULTED", "some text")
D = config("DECOUPLED")
E = config("DECOUPLED_DEFAULT", default=3)
env = e.Env(DEBUG=(bool, False))
F = env("ENVIRON")
G = env.db()
H = env.int("ENVIRON_INT", default=4)
os.environ["WRITTEN"] = "1"
I = os.environ[name] + os.environ["PATH"]
J = "PRESENT" in os.environ
K = [os.environ["SPARED"]] if "SPARED" in os.environ else []
if "DEMANDED" not in os.environ: raise SystemExit(os.environ["DEMANDED"])
if "PURGE" in os.environ or environ.get("CLEAR"):
    L = {"of": os.environ["PURGED"]}
M = env("DEBUG")
if env.bool("MAILS", False): N = env("MAIL_HOST")

class Settings(BaseSettings):
    model_config = SettingsConfigDict(env_prefix="SHOP_")
    url: str
    size: int = 5
    alias: str = Field(validation_alias="OTHER")
    listed: list[str] = Field(default_factory=list)

class More(Settings):
    extra: str | None = None

STORED = env.bool("STORED", False)
SOLD = g("SOLD") == "yes"
if STORED or SOLD:
    BUCKET = env("BUCKET")
"""


def test_detects_environment_variables() -> None:
    profile = detect(DETECTOR, {"requirements.txt": "", "main.py": ENV_READS})
    assert required_env(profile) == {
        "REQUIRED",
        "DECOUPLED",
        "ENVIRON",
        "DATABASE_URL",
        "SHOP_URL",
        "OTHER",
        "DEMANDED",
    }
    assert optional_env(profile) == {
        "OPTIONAL", "DEFAULTED", "DECOUPLED_DEFAULT", "DEBUG", "ENVIRON_INT", "PRESENT", "SHOP_SIZE", "SHOP_LISTED",
        "EXTRA", "SPARED", "PURGE", "CLEAR", "PURGED", "MAILS",
        "MAIL_HOST", "STORED", "SOLD", "BUCKET",
    }  # fmt: skip
    assert evidence_for(profile, "env.DEFAULTED") == ("some text", "main.py", 11)
    assert evidence_for(profile, "env.SHOP_SIZE") == ("5", "main.py", 31)


NESTED_SETTINGS = """from pydantic import BaseModel
from pydantic_settings import BaseSettings, SettingsConfigDict

class Database(BaseModel):
    hostname: str = "localhost"
    password: str

class Settings(BaseSettings):
    model_config = SettingsConfigDict(env_prefix="SHOP_", env_nested_delimiter="__")
    database: Database = Database()
    level: str = "INFO"
"""


def test_nested_pydantic_settings() -> None:
    files = {
        "requirements.txt": "fastapi\npsycopg\n",
        "main.py": f"{NESTED_SETTINGS}from fastapi import FastAPI\napp = FastAPI()\n",
    }
    profile = detect(DETECTOR, files)
    assert required_env(profile) == {"SHOP_DATABASE__PASSWORD"}
    assert optional_env(profile) == {"SHOP_DATABASE__HOSTNAME", "SHOP_LEVEL"}
    compose = "services: {db: {image: 'postgres:17', environment: [POSTGRES_PASSWORD=p]}, web: {build: .}}"
    image = {"Dockerfile": "FROM python\nCOPY . .\nCMD fastapi run\n", "compose.yaml": compose}
    web = next(each for each in analyze(InMemorySourceTree(files | image)).components if each.name == "web")
    values = {variable.name: variable.value for variable in web.env}
    assert (values["SHOP_DATABASE__HOSTNAME"], values["SHOP_DATABASE__PASSWORD"]) == ("db", "p")


def test_scans_only_files_that_the_entry_point_imports() -> None:
    files = {
        "requirements.txt": "flask\n",
        "web.py": "import store\n" + FLASK,
        "store.py": "import settings_\n",
        "settings_.py": "import os\nURL = os.environ['REDIS_URL']\nIMAGES_OWN = os.environ['PYTHON_VERSION']\n",
        "worker.py": "import os, time\nQ = os.environ['QUEUE']\nwhile True:\n    time.sleep(1)\n",
    }
    assert required_env(detect(DETECTOR, files)) == {"REDIS_URL"}
    worker = detect(DETECTOR, files, start="python worker.py")
    assert (worker.kind, worker.framework, worker.ports) == ("worker", None, ())
    assert required_env(worker) == {"QUEUE"}
    web = detect(DETECTOR, files, start="gunicorn web:app --bind 0.0.0.0:$PORT")
    assert required_env(web) == {"REDIS_URL"}
    assert env_values(web) == {"PORT": "8000"}


@pytest.mark.parametrize(
    ("start", "kind", "expected_port"),
    [
        ("uvicorn main:app --host 0.0.0.0 --port 9001", "api", 9001),
        ("gunicorn -b :9002 main:app", "api", 9002),
        ("gunicorn main:app", "api", 8000),
        ("exec uvicorn main:app --port=${PORT:-9003}", "api", 9003),
        ("celery -A main worker", "worker", None),
        ("alembic upgrade head", "job", None),
        ("python other.py", "job", None),
        ("python -m other", "job", None),
    ],
)
def test_declared_command_determines_kind_and_port(start: str, kind: str, expected_port: int | None) -> None:
    files = {"requirements.txt": "fastapi\n", "main.py": FASTAPI, "other.py": "print(1)\n"}
    profile = detect(DETECTOR, files, start=start)
    assert (profile.kind, profile.start_command, first_port(profile)) == (kind, start, expected_port)


def test_image_path_resolves_to_a_repository_file() -> None:
    files = {"requirements.txt": "", "serve.py": "import os\nfrom http.server import HTTPServer\n"
             "HTTPServer(('', int(os.environ.get('PORT', '8066'))), None).serve_forever()\n"}  # fmt: skip
    profile = detect(DETECTOR, files, start="python /usr/src/app/serve.py")
    assert (first_port(profile), env_values(profile)) == (8066, {"PORT": "8066"})


@pytest.mark.parametrize(
    ("code", "expected_port"),
    [
        ("uvicorn.run(app, port=8011)", 8011),
        ("uvicorn.run(app, port=int(os.environ.get('PORT', 8012)))", 8012),
        ("uvicorn.run(app, port=int(os.getenv('PORT') or 8013))", 8013),
        ("PORT = 8014\nuvicorn.run(app, port=PORT)", 8014),
        ("p.add_argument('--port', default=8015)\nuvicorn.run(app, port=p.parse_args().port)", 8015),
        ("class S(ps.BaseSettings):\n    port: int = 8016\ns = S()\nuvicorn.run(app, port=s.port)", 8016),
        ("uvicorn.run(app)", 8000),
        ("uvicorn.run(app, port=unknown())", 8000),
        ("uvicorn.run(app, port=99999999999)", 8000),
    ],
)  # fmt: skip
def test_ports_in_code(code: str, expected_port: int) -> None:
    head = "import os, uvicorn, pydantic_settings as ps\n" + FASTAPI
    assert (
        first_port(detect(DETECTOR, {"requirements.txt": "fastapi\n", "main.py": head + code + "\n"}))
        == expected_port
    )


def test_warns_about_loopback_listener() -> None:
    profile = detect(
        DETECTOR, {"requirements.txt": "flask\n", "app.py": FLASK + "app.run()\n"}, start="python app.py"
    )
    assert warning_codes(profile) == ["loopback"]
    assert profile.warnings[0].line == 3


@pytest.mark.parametrize(
    ("code", "path"),
    [
        ("@app.get('/health')\ndef h(): ...\n", "/health"),
        ("@app.get('/other')\ndef h(): ...\n", None),
        ("@app.get('/ping')\ndef p(): ...\n@app.get('/readyz')\ndef r(): ...\n", "/readyz"),
        ("r = APIRouter(prefix='/api')\n@r.get('/health')\ndef h(): ...\napp.include_router(r)\n", "/api/health"),
        ("r = APIRouter()\n@r.get('/health')\ndef h(): ...\napp.include_router(r, prefix='/deep')\n", None),
        ("app.add_api_route('/healthz', h)\n", "/healthz"),
    ],
)
def test_health_routes(code: str, path: str | None) -> None:
    profile = detect(DETECTOR, {"requirements.txt": "fastapi\n", "main.py": FASTAPI + code})
    assert (profile.health.path if profile.health else None) == path


@pytest.mark.parametrize(
    ("files", "names"),
    [
        ({"requirements.txt": "Flask==3 ; python_version > '3'\n# no\n\nAio_Pika\n"}, {"flask", "aio-pika"}),
        ({"requirements.txt": "-r b.txt\n", "b.txt": "redis\n-r ../../x.txt\n-r requirements.txt\n"}, {"redis"}),
        ({"requirements.txt": "git+https://h/x.git#egg=My.Pkg\nb @ https://h/y.whl\n-e .\n./c\n"}, {"my-pkg", "b"}),
        ({"requirements/prod.txt": "-r base.txt\n", "requirements/base.txt": "pika\n", "setup.py": ""}, {"pika"}),
        ({"pyproject.toml": "[project]\ndependencies = ['a>=1', 'b[x]']\n"}, {"a", "b", "b[x]"}),
        ({"pyproject.toml": "[tool.poetry.dependencies]\npython = '^3.11'\nPyMongo = '*'\n"}, {"pymongo"}),
        ({"Pipfile": "[packages]\nRedis = '*'\npika = {version = '>=1'}\n"}, {"redis", "pika"}),
        ({"setup.cfg": "[options]\ninstall_requires =\n    aio-pika\n"}, {"aio-pika"}),
        ({"setup.py": "from setuptools import setup\nsetup(install_requires=['motor>=3'])\n"}, {"motor"}),
    ],
)  # fmt: skip
def test_dependencies(files: dict[str, str], names: set[str]) -> None:
    assert detect(DETECTOR, {**files, "main.py": "print(1)\n"}).dependencies == names


@pytest.mark.parametrize("name", ["requirements.d/dev.txt", "requirements-test.txt", "requirements/docs.txt"])
def test_ignores_development_requirements_if_others_exist(name: str) -> None:
    declared = "[project]\nname = 'a'\ndependencies = ['flask']\n"
    profile = detect(DETECTOR, {"pyproject.toml": declared, name: "tox\n", "app.py": FLASK})
    assert '"pip", "install", "flask"' in (profile.generated_dockerfile or "")
    assert f'"--requirement", "{name}"' in (
        detect(DETECTOR, {name: "flask\n", "app.py": FLASK}).generated_dockerfile or ""
    )


def test_sets_placeholder_for_scm_version() -> None:
    built = "[build-system]\nrequires = ['setuptools>=77', 'setuptools_scm[toml]>=6.2']\n[project]\nname = 'a'\n"
    dockerfile = detect(DETECTOR, {"pyproject.toml": built, "src/a/app.py": FLASK}).generated_dockerfile or ""
    assert dockerfile.index('ENV SETUPTOOLS_SCM_PRETEND_VERSION="0.0.0"') < dockerfile.index('"--no-deps", "."')
    assert "SCM" not in (detect(DETECTOR, {"pyproject.toml": built, "app.py": FLASK}).generated_dockerfile or "")


def test_infers_dependencies_from_imports_without_a_manifest() -> None:
    profile = detect(DETECTOR, {"app.py": "import yaml, json, mine\n" + FLASK, "mine.py": ""})
    assert profile.dependencies == {"flask", "pyyaml"}
    assert warning_codes(profile) == ["no-manifest"]
    assert '"pip", "install", "flask", "pyyaml"' in (profile.generated_dockerfile or "")


@pytest.mark.parametrize(
    ("files", "version"),
    [
        ({}, "3.12"),
        ({".python-version": "3.11.4\n"}, "3.11"),
        ({"runtime.txt": "python-3.10.2"}, "3.10"),
        ({"pyproject.toml": "[project]\nrequires-python = '>=3.13'\n"}, "3.13"),
        ({"pyproject.toml": "[project]\nrequires-python = '>=3.8'\n"}, "3.12"),
        ({"pyproject.toml": "[project]\nrequires-python = '<3.11'\n"}, "3.10"),
        ({"pyproject.toml": "[project]\nrequires-python = 'nonsense'\n"}, "3.12"),
        ({"pyproject.toml": "[tool.poetry.dependencies]\npython = '^3.11'\n"}, "3.12"),
        ({"Pipfile": "[requires]\npython_version = '3.11'\n"}, "3.11"),
        ({".python-version": "3.4\n"}, "3.7"),
    ],
)
def test_versions(files: dict[str, str], version: str) -> None:
    profile = detect(DETECTOR, {"main.py": "print(1)\n", **files})
    assert (profile.generated_dockerfile or "").startswith(f"FROM python:{version}-slim AS build\n")


def test_warns_about_version_without_a_base_image() -> None:
    assert warning_codes(
        detect(DETECTOR, {"main.py": "print(1)\n", "requirements.txt": "", ".python-version": "3.6"})
    ) == ["version"]


def test_library_is_not_runnable() -> None:
    files = {"pyproject.toml": "[project]\ndependencies = ['redis']\n", "shop/__init__.py": "x = 1\n"}
    profile = detect(DETECTOR, files)
    assert (profile.runnable, profile.generated_dockerfile, profile.dependencies) == (False, None, {"redis"})


def test_subdirectory_with_a_manifest_is_a_separate_project() -> None:
    files = {"requirements.txt": "", "api/requirements.txt": "fastapi", "api/main.py": FASTAPI, "lib.py": "x = 1\n"}
    assert not detect(DETECTOR, files).runnable
    assert detect(DETECTOR, files, "api").start_command == "uvicorn main:app --host 0.0.0.0 --port 8000"
    assert detect(DETECTOR, files, "api").context == "api"


def test_dockerfile_installs_the_server_package() -> None:
    files = {"requirements.txt": "fastapi\n", "main.py": FASTAPI}
    dockerfile = detect(DETECTOR, files).generated_dockerfile or ""
    assert 'RUN ["pip", "install", "uvicorn[standard]"]' in dockerfile
    assert "uvicorn[standard]" not in (
        detect(DETECTOR, {**files, "requirements.txt": "fastapi\nuvicorn\n"}).generated_dockerfile or ""
    )


@pytest.mark.parametrize(
    ("files", "step"),
    [
        ({"pyproject.toml": "[project]\n", "uv.lock": ""}, '"uv", "sync", "--frozen"'),
        ({"pyproject.toml": "[tool.poetry]\n", "poetry.lock": ""}, '"poetry", "install", "--only", "main"'),
        ({"pyproject.toml": "[project]\n", "pdm.lock": ""}, "pdm export --prod"),
        ({"Pipfile": "[packages]\n", "Pipfile.lock": "{}"}, "pipenv requirements --hash"),
        ({"requirements.txt": "x\n"}, '"pip", "install", "--requirement", "requirements.txt"'),
        ({"pyproject.toml": "[project]\ndependencies = ['x>1']\n"}, '"pip", "install", "x>1"'),
    ],
)
def test_uses_package_manager_of_the_lock_file(files: dict[str, str], step: str) -> None:
    dockerfile = detect(DETECTOR, {"main.py": "print(1)\n", **files}).generated_dockerfile or ""
    assert step in dockerfile
    assert dockerfile.index(step) < dockerfile.index("COPY --chown=10001:10001 . .")


def test_installs_system_libraries() -> None:
    dockerfile = (
        detect(DETECTOR, {"requirements.txt": "psycopg2\n", "main.py": "print(1)\n"}).generated_dockerfile or ""
    )
    build, run = dockerfile.split("\n\n")
    assert "libpq-dev" in build
    assert "libpq5" in run
    assert "libpq-dev" not in run


def test_machine_learning_library_raises_memory() -> None:
    small = detect(DETECTOR, {"requirements.txt": "", "main.py": "print(1)\n"}).resources
    large = detect(DETECTOR, {"requirements.txt": "torch\n", "main.py": "print(1)\n"}).resources
    assert small
    assert large
    assert large.memory_bytes > 4 * small.memory_bytes


def test_launcher_script_uses_the_readme_port() -> None:
    files = {
        "requirements.txt": "flask",
        "shelf/__init__.py": "from flask import Flask\napp = Flask('shelf')\n",
        "shelf/main.py": "from shelf import app\ndef main(): serve(app, port_of(app))\n",
        "shelf.py": "from shelf.main import main\nif __name__ == '__main__': main()\n",
        "README.md": "Look at http://localhost:8093 or http://localhost:8093/feed, not at https://example.org:1.\n",
    }
    profile = detect(DETECTOR, files)
    assert (profile.start_command, first_port(profile)) == ("python shelf.py", 8093)
    del files["shelf.py"]
    assert detect(DETECTOR, files).start_command == "gunicorn --bind 0.0.0.0:8000 shelf:app"


@pytest.mark.parametrize(
    ("hosts", "warns"), [("['.shop.example', '127.0.0.1']", True), ("['*']", False), ("[]", True)]
)
def test_warns_about_fixed_allowed_hosts(hosts: str, warns: bool) -> None:
    files = {
        "requirements.txt": "django",
        "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
        "shop/settings.py": f"import os\nKEY = os.environ.get('KEY')\nALLOWED_HOSTS = {hosts}\n",
    }
    assert ("allowed-hosts" in warning_codes(detect(DETECTOR, files))) is warns


def test_sets_django_settings_module_if_wsgi_does_not() -> None:
    files = {
        "requirements.txt": "django",
        "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings.base')",
        "shop/wsgi.py": "application = get_wsgi_application()",
    }
    assert env_values(detect(DETECTOR, files)) == {"DJANGO_SETTINGS_MODULE": "shop.settings.base"}
    implicit = {**files, "manage.py": "", "shop/settings/base.py": "", "shop/settings/test.py": ""}
    assert env_values(detect(DETECTOR, implicit)) == {"DJANGO_SETTINGS_MODULE": "shop.settings.base"}
    files["shop/wsgi.py"] = "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings.live')"
    assert env_values(detect(DETECTOR, files)) == {}


def test_streamlit_starts_the_file_named_in_the_readme() -> None:
    files = {"requirements.txt": "streamlit\n", "shop/front.py": "import shop.view\n"}
    files |= {
        "shop/view.py": "import streamlit as st\n",
        "README.md": "```\nstreamlit run my-clone/shop/front.py\n```\n",
    }
    assert (detect(DETECTOR, files).start_command or "").startswith("streamlit run shop/front.py ")


@pytest.mark.parametrize(
    ("lines", "version"),
    [
        ("tensorflow==2.3.1\nflask\n", "3.8"),
        ("numpy==1.21.0 ; python_version > '3'\npandas==2.1.4\n", "3.9"),
        ("scikit-learn==1.2.2  # the model's\n", "3.11"),
        ("opencv-python-headless==4.5.1.48\n", "3.9"),
        ("numpy>=1.18\nunknown==0.1\n", "3.12"),
        ("numpy==2.3.0\n", "3.12"),
    ],
)
def test_python_version_has_wheels_for_pinned_packages(lines: str, version: str) -> None:
    text = detect(DETECTOR, {"main.py": "print(1)\n", "requirements.txt": f"{lines}six\n"}).generated_dockerfile or ""
    assert text.startswith(f"FROM python:{version}-slim AS build\n")
    pinned = (
        detect(
            DETECTOR, {"main.py": "print(1)\n", "requirements.txt": lines, ".python-version": "3.10"}
        ).generated_dockerfile
        or ""
    )
    assert pinned.startswith("FROM python:3.10-slim"), "an explicit version takes precedence"


GRADIO_FACTORY = """
import gradio as gr

def create():
    with gr.Blocks() as demo:
        gr.Markdown("a")
    return demo

if __name__ == "__main__":
    page = create()
    page.launch(share=True)
"""


def test_gradio_ui_from_a_factory() -> None:
    profile = detect(DETECTOR, {"requirements.txt": "gradio\n", "app.py": GRADIO_FACTORY})
    assert (profile.framework, profile.kind, first_port(profile)) == ("gradio", "web", 7860)


def test_gradio_ui_is_a_separate_process_unless_mounted() -> None:
    server = "from fastapi import FastAPI\napp = FastAPI()\n"
    both = {"requirements.txt": "gradio\nfastapi\n", "server.py": server, "ui.py": GRADIO_FACTORY}
    assert [worker.start_command for worker in detect(DETECTOR, both).workers] == ["python ui.py"]
    one = {**both, "server.py": f"{server}import gradio\ngradio.mount_gradio_app(app, page, path='/ui')\n"}
    assert detect(DETECTOR, one).workers == ()


@pytest.mark.parametrize(
    ("lines", "added"),
    [
        ("flask==2.0.2\n", ["werkzeug<3"]),
        ("Flask==1.1.2\nJinja2==2.11.3\n", ["itsdangerous<2.1", "markupsafe<2.1", "werkzeug<2.1"]),
        ("pandas==1.5.3\nnumpy\n", ["numpy<2"]),
        ("pandas==1.5.3\nnumpy>=1.2\n", []),
        ("flask\npandas>=1.0\n", []),
    ],
)
def test_caps_dependencies_of_old_pinned_packages(lines: str, added: list[str]) -> None:
    text = detect(DETECTOR, {"main.py": "print(1)\n", "requirements.txt": lines}).generated_dockerfile or ""
    assert re.findall(r"[\w-]+<[\d.]+", next(line for line in text.split("\n")[::-1] if "pip" in line)) == added


def test_bot_that_polls_in_an_imported_module_is_a_worker() -> None:
    bot = "def run():\n    application.run_polling()\n"
    files = {"requirements.txt": "python-telegram-bot\n", "src/main.py": "from bot.talk import run\nrun()\n"}
    assert detect(DETECTOR, {**files, "src/bot/talk.py": bot}, start="python src/main.py").kind == "worker"


@pytest.mark.parametrize(
    ("lines", "packages"),
    [
        ("ultralytics\n", "libgl1 libglib2.0-0"),
        ("pytesseract==0.3\npdf2image\n", "poppler-utils tesseract-ocr"),
        ("discord.py[voice]\n", "ffmpeg libopus0"),
    ],
)
def test_installs_system_tools_that_packages_call(lines: str, packages: str) -> None:
    text = detect(DETECTOR, {"main.py": "print(1)\n", "requirements.txt": lines}).generated_dockerfile or ""
    assert f"--no-install-recommends {packages} &&" in text.rpartition("\nFROM ")[2]


SPACE = '---\ntitle: A\nsdk: {sdk}\nsdk_version: "4.44.1"\npython_version: 3.10\napp_file: page.py\n---\n# A\n'


def test_hugging_face_space_follows_readme_front_matter() -> None:
    files = {
        "requirements.txt": "torch\n",
        "page.py": GRADIO_FACTORY,
        "app.py": "print(1)\n",
        "packages.txt": "ffmpeg\n# a\n",
    }
    profile = detect(DETECTOR, {**files, "README.md": SPACE.format(sdk="gradio")})
    assert (profile.start_command, first_port(profile)) == ("python page.py", 7860)
    text = profile.generated_dockerfile or ""
    assert text.startswith("FROM python:3.10-slim")
    assert '"requirements.txt", "gradio==4.44.1", "huggingface-hub<1"]' in text
    assert text.count("for package in ffmpeg; do") == 2
    assert "page.py" in (detect(DETECTOR, {**files, "README.md": SPACE.format(sdk="streamlit")}).start_command or "")
    assert detect(DETECTOR, {**files, "README.md": SPACE.format(sdk="docker")}).framework == "gradio"


@pytest.mark.parametrize(
    ("start", "command", "with_uv"),
    [
        ("uv run uvicorn web:app --port $PORT", "exec uv run uvicorn web:app --port $PORT", True),
        ("uv run web.py", '["uv", "run", "web.py"]', True),
        ("./run.sh", '["./run.sh"]', True),
        ("bash plain.sh", '["bash", "plain.sh"]', False),
        ("poetry run gunicorn web:app", '["gunicorn", "web:app"]', False),
        ("pipenv run python web.py", '["python", "web.py"]', False),
    ],
)
def test_installs_uv_and_strips_other_run_wrappers(start: str, command: str, *, with_uv: bool) -> None:
    scripts = {"run.sh": "uv run -- uvicorn web:app\n", "plain.sh": "uvicorn web:app\n"}
    files = {"requirements.txt": "flask\ngunicorn\nuvicorn\n", "web.py": FLASK, **scripts}
    dockerfile = detect(DETECTOR, files, start=start).generated_dockerfile or ""
    assert command in dockerfile.splitlines()[-1]
    assert ("UV_NO_SYNC" in dockerfile, 'RUN ["pip", "install", "uv"]' in dockerfile) == (with_uv, with_uv)
