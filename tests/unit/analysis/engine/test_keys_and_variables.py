"""Keys that are generated or reported, debug mode, and variables that code reads through its own functions."""

import json
import os

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.errors import InvalidInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides

Files = dict[str, str]
POM = """<project><parent><artifactId>spring-boot-starter-parent</artifactId><version>3.3.0</version></parent>
<artifactId>lab</artifactId><dependencies><dependency><groupId>org.springframework.boot</groupId>
<artifactId>spring-boot-starter-web</artifactId></dependency></dependencies></project>"""


def flask(code: str) -> Files:
    return {
        "requirements.txt": "flask\n",
        "app.py": f"import os, sys\nfrom flask import Flask\napp = Flask('a')\n{code}\n",
    }


def django(settings: str) -> Files:
    entry = "import os\nos.environ.setdefault('DJANGO_SETTINGS_MODULE', 'lab.settings')\n"
    code = {"manage.py": entry, "lab/wsgi.py": entry, "lab/settings.py": f"import os\n{settings}\n"}
    return code | {"requirements.txt": "django\n"}


def node(code: str) -> Files:
    manifest = {"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "express-session": "1"}}
    return {"package.json": json.dumps(manifest), "a.js": f"const app = express()\n{code}\napp.listen(3000)\n"}


def go(code: str) -> Files:
    main = f'package main\nimport "net/http"\n{code}\nfunc main() {{\n\thttp.ListenAndServe(":8080", nil)\n}}\n'
    return {"go.mod": "module lab\ngo 1.22\n", "main.go": main}


def spring(name: str, text: str) -> Files:
    main = "@SpringBootApplication class A { public static void main(String[] a) {} }"
    return {"pom.xml": POM, "src/main/java/A.java": main, f"src/main/resources/application.{name}": text}


def compose(*entries: str, **files: str) -> Files:
    lines = "".join(f"      {each}\n" for each in entries)
    return {"compose.yaml": f"services:\n  web:\n    image: busybox\n    environment:\n{lines}", **files}


def run(files: Files) -> Analysis:
    return analyze(InMemorySourceTree(files))


def list_generated(analysis: Analysis) -> list[str]:
    return [each.name for c in analysis.components for each in c.env if (each.secret or "").startswith("keys/")]


def list_codes(analysis: Analysis) -> list[str]:
    return [each.code for each in analysis.warnings if each.severity == "warning"]


@pytest.mark.parametrize(
    ("files", "name"),
    [
        (flask("def get(name, default):\n    return os.getenv(name, default)\nget('SECRET_KEY', 'a')"), "SECRET_KEY"),
        (node("const key = process.env.JWT_SECRET || 'secret'"), "JWT_SECRET"),
        (node("const setting = (name, or) => process.env[name] ?? or\nsetting('JWT_SECRET', 'x')"), "JWT_SECRET"),
        (go('var key = getEnv("JWT_SECRET", "x")'), "JWT_SECRET"),
        (go('func opt(k, d string) string {\n\treturn os.Getenv(k)\n}\nvar key = opt("JWT_KEY", "x")'), "JWT_KEY"),
        (spring("properties", "jwt.secret=${JWT_SECRET:default}\n"), "JWT_SECRET"),
        (spring("properties", "jwt.secret=plum\njwt.expiration=60\n"), "JWT_SECRET"),
        (spring("yml", "security:\n  jwt:\n    secret-key: 'plum'\n"), "SECURITY_JWT_SECRET_KEY"),
        (compose("SECRET_KEY: ${SECRET_KEY}"), "SECRET_KEY"),
        (compose("SECRET_KEY: ${SECRET_KEY:?set it}"), "SECRET_KEY"),
        (compose("- SECRET_KEY=${SECRET_KEY:-plum}"), "SECRET_KEY"),
        (compose("SECRET_KEY: ${SECRET_KEY}", **{".env.example": "SECRET_KEY=plum"}), "SECRET_KEY"),
        (
            {"compose.yaml": "services: {web: {image: busybox, env_file: .env}}", ".env.example": "SECRET_KEY=plum"},
            "SECRET_KEY",
        ),
    ],
)
def test_missing_default_and_sample_keys_are_generated(files: Files, name: str) -> None:
    found = run(files)
    assert (list_generated(found), found.compose_variables.missing) == ([name], ())
    assert not {"committed-key", "unset-variable", "required-variable"} & {*list_codes(found)}


@pytest.mark.parametrize(
    "names", ["STRIPE_SECRET_KEY", "GITHUB_CLIENT_SECRET", "SUPABASE_JWT_SECRET", "APP_ID APP_SECRET"]
)
def test_credentials_of_outside_services_are_not_generated(names: str) -> None:
    assert list_generated(run(node("\n".join(f"use(process.env.{name})" for name in names.split())))) == []


@pytest.mark.parametrize(
    ("files", "line"),
    [
        (flask("app.secret_key = 'plum'"), 4),
        (flask("app.config['SECRET_KEY'] = 'plum'"), 4),
        (node("app.use(session({\n  secret: 'plum',\n}))"), 3),
        (node("jwt.sign({ id: 1 }, 'plum', {})"), 2),
        (go('var jwtKey = []byte("plum")'), 3),
        (compose("SECRET_KEY: plum"), 5),
        (compose("SECRET_KEY: ${SECRET_KEY}", **{".env": "SECRET_KEY=plum"}), 5),
        (compose("JWT_SECRET: ${JWT_SECRET:-plum}", "VERIFY_WITH: key=${JWT_SECRET:-plum}"), 5),
    ],
)
def test_fixed_keys_are_reported(files: Files, line: int) -> None:
    found = run(files)
    (warning,) = (each for each in found.warnings if each.code == "committed-key")
    assert (warning.line, "plum" in warning.message, list_generated(found)) == (line, False, [])


def test_generate_must_be_the_whole_value() -> None:
    with pytest.raises(InvalidInput, match="whole value of URL"):
        apply_overrides(run(compose("A: b")), AppOverrides(values={"web.env.URL": "db://{generate}@db"}))


@pytest.mark.parametrize(
    ("files", "is_required"),
    [
        (flask("def need(name):\n    return os.environ.get(name) or sys.exit(name)\nneed('OWNER')"), True),
        (flask("def need(name):\n    return os.environ[name]\nneed('OWNER')"), True),
        (
            flask("def need(n):\n    v = os.getenv(n)\n    if not v:\n        raise E\n    return v\nneed('OWNER')"),
            True,
        ),
        (flask("def need(name):\n    return os.getenv(name)\nneed('OWNER')"), False),
        (flask("def need(n):\n    return os.environ[n] if n in os.environ else ''\nneed('OWNER')"), False),
        (node("function need(name) {\n  if (!process.env[name]) throw Error(name)\n}\nneed('OWNER')"), True),
        (node("function need(name) {\n  return process.env[name]\n}\nthrow need('OWNER')"), False),
        (go('func need(k string) {\n\tif os.Getenv(k) == "" {\n\t\tpanic(k)\n\t}\n}\nvar o = need("OWNER")'), True),
    ],
)
def test_variables_behind_a_function(files: Files, is_required: bool) -> None:
    assert [each.required for each in run(files).components[0].env if each.name == "OWNER"] == [is_required]


@pytest.mark.parametrize(
    "expression",
    [
        "os.getenv('DEBUG', 'True') == 'True'",
        "os.environ.get('DEBUG', 'true').lower() != 'false'",
        "bool(int(os.environ.get('DEBUG', 1)))",
        "bool(os.environ.get('DEBUG', True))",
        "os.getenv('DEBUG', True)",
    ],
)
def test_debug_mode_is_turned_off_by_its_variable(expression: str, monkeypatch: pytest.MonkeyPatch) -> None:
    found = run(django(f"DEBUG = {expression}"))
    (value,) = (each.value for each in found.components[0].env if each.name == "DEBUG")
    assert value is not None
    monkeypatch.setenv("DEBUG", value)
    assert not eval(expression, {"os": os})
    assert "debug-mode" not in list_codes(found)


def test_debug_mode_that_selects_the_database_is_only_reported() -> None:
    found = run(django("DEBUG = os.getenv('DEBUG', '1') == '1'\nif DEBUG:\n    DATABASES = {}"))
    (warning,) = (each for each in found.warnings if each.code == "debug-mode")
    assert (warning.line, ".env.DEBUG=0`" in warning.message) == (2, True)
    assert [each.value for each in found.components[0].env if each.name == "DEBUG"] == [None]
