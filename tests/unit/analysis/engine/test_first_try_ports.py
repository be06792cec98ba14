"""The port follows declarations and the command that runs, and servers of unknown frameworks get an address."""

import json

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.component import Component
from iarnet.models.variables import get_analysis_variables

Files = dict[str, str]
DOTNET = {
    "Program.cs": 'var app = WebApplication.Create(args);\napp.MapGet("/", () => "ledger");\napp.Run();\n',
    "Ledger.csproj": '<Project Sdk="Microsoft.NET.Sdk.Web"></Project>',
}
FLASK = {"requirements.txt": "flask\ngunicorn\n", "app.py": "from flask import Flask\napp = Flask(__name__)\n"}
SPRING = {
    "pom.xml": "<project><artifactId>shop</artifactId><dependencies><dependency>"
    "<groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-web</artifactId>"
    "</dependency></dependencies></project>",
    "src/main/java/App.java": "@SpringBootApplication class App { public static void main(String[] a) {} }",
}
WSGI = 'def application(environ, start_response):\n    start_response("200 OK", [])\n    return [b"ok"]\n'


def package(*dependencies: str, **scripts: str) -> Files:
    return {"package.json": json.dumps({"scripts": scripts, "dependencies": dict.fromkeys(dependencies, "*")})}


def dockerfile(*lines: str) -> Files:
    return {"Dockerfile": "\n".join(("FROM base", "COPY . .", *lines, ""))}


def compose(fields: str) -> Files:
    return {"compose.yaml": f"services:\n  web: {{build: ., {fields}}}\n"}


EXPRESS = package("express", start="node server.js") | {
    "server.js": "require('express')().listen(process.env.PORT || 3000)\n"
}


def analyze_files(files: Files, overrides: Files | None = None) -> Analysis:
    analysis = analyze(InMemorySourceTree(files))
    values = {f"{analysis.components[0].name}.{key}": value for key, value in (overrides or {}).items()}
    return apply_overrides(analysis, AppOverrides(values=values))


def env_of(component: Component) -> Files:
    return {variable.name: variable.value for variable in component.env if variable.value is not None}


def assert_serves(component: Component, port: int, env: Files) -> None:
    assert component.kind in ("web", "api", "static")
    assert component.ports[0].port == port
    assert component.ports[0].publish != "no"
    assert component.health is not None
    assert component.health.port == port
    assert env_of(component) == env


def contradictions(analysis: Analysis) -> list[str]:
    return [warning.message for warning in analysis.warnings if warning.code == "contradiction"]


@pytest.mark.parametrize(
    ("lines", "port", "env"),
    [
        (("ENV ASPNETCORE_HTTP_PORTS=6100", "EXPOSE 6100"), 6100, {}),
        (("ENV ASPNETCORE_HTTP_PORTS=6100",), 6100, {}),
        (("ENV ASPNETCORE_URLS=https://+:443;http://+:5000", "EXPOSE 443 5000"), 5000, {}),
        (("EXPOSE 80",), 80, {"ASPNETCORE_URLS": "http://0.0.0.0:80"}),
    ],
)
def test_dotnet_port_is_not_contradicted(lines: tuple[str, ...], port: int, env: Files) -> None:
    """Case dotnet-port-contradicted."""
    analysis = analyze_files(DOTNET | dockerfile(*lines, 'ENTRYPOINT ["dotnet", "/app/Ledger.dll"]'))
    assert_serves(analysis.components[0], port, env)
    assert not contradictions(analysis)


@pytest.mark.parametrize(
    ("files", "port", "env"),
    [
        (FLASK | dockerfile("EXPOSE 8000", "CMD flask run --host 0.0.0.0 --port 5001"), 5001, {}),
        (FLASK | dockerfile("EXPOSE 8000", 'CMD ["gunicorn", "-b", ":9000", "app:app"]'), 9000, {}),
        (FLASK | dockerfile("EXPOSE 8000", "CMD python manage.py runserver 0:8001"), 8001, {}),
        (FLASK | dockerfile("CMD flask run --host 0.0.0.0"), 5000, {}),
        (FLASK | dockerfile("ENV FLASK_RUN_PORT=7000", "CMD flask run --host 0.0.0.0"), 7000, {}),
        (FLASK | dockerfile("ENV BIND=0.0.0.0:7000", "EXPOSE 80", "CMD gunicorn -b $BIND app:app"), 7000, {}),
        (FLASK | dockerfile("EXPOSE 80", "CMD gunicorn -b :${PORT:-7000} app:app"), 80, {"PORT": "80"}),
        (FLASK | dockerfile("CMD gunicorn app:app") | {"gunicorn.conf.py": 'bind = "0.0.0.0:7000"\n'}, 7000, {}),
        (
            FLASK
            | dockerfile("EXPOSE 8000", 'ENTRYPOINT ["/app/boot.sh"]')
            | {"boot.sh": "#!/bin/sh\npg_isready -p 5432\nexec gunicorn \\\n  -b '0.0.0.0:9000' app:app # -p 1\n"},
            9000,
            {},
        ),
        (FLASK | dockerfile("EXPOSE 80", "CMD nginx && gunicorn -b 127.0.0.1:9000 app:app"), 80, {}),
        (FLASK | dockerfile("EXPOSE 80", "CMD python -m debugpy --listen 0.0.0.0:5678 app.py"), 80, {}),
        (FLASK | dockerfile("EXPOSE 8000") | {"Procfile": "web: gunicorn -b :9000 app:app"}, 9000, {"PORT": "9000"}),
        (FLASK | dockerfile("EXPOSE 8000") | compose("command: gunicorn -b :9000 app:app"), 9000, {}),
        (package("next", start="next start -p 5001") | dockerfile("EXPOSE 3000", "CMD npm start"), 5001, None),
        (package("next", start="next start") | dockerfile("CMD npm start -- -p 5001"), 5001, None),
        (package("next", start="next start", dev="next dev -p 4000") | dockerfile("CMD npm start"), 3000, None),
        (package("next", start="next start", dev="next dev -p 4000"), 3000, None),
        (EXPRESS | dockerfile("ENV PORT=4000", "EXPOSE 3000", "CMD npm start"), 4000, {}),
        (EXPRESS | dockerfile("EXPOSE 9229 3000", "CMD npm start"), 3000, {"PORT": "3000"}),
        (
            EXPRESS | dockerfile("EXPOSE 3000", "CMD npm start") | compose("environment: [PORT=81]"),
            81,
            {"PORT": "81"},
        ),
        (SPRING | dockerfile("ENV SERVER_PORT=9000", "EXPOSE 8080", "CMD java -jar a.jar"), 9000, {}),
        (SPRING | dockerfile("EXPOSE 8080", "CMD java -jar a.jar"), 8080, {}),
        (SPRING | {"Procfile": "web: java -Dserver.port=81 -jar a.jar"}, 81, {"PORT": "81", "SERVER_PORT": "81"}),
        (DOTNET | dockerfile("EXPOSE 80", "CMD dotnet Ledger.dll --urls http://*:5001"), 5001, None),
        (dockerfile("CMD ./unknown --port 5001"), 5001, {}),
        (dockerfile("CMD ./unknown --port $PORT"), 8080, {"PORT": "8080"}),
    ],
)
def test_port_follows_the_command_and_declared_variables(files: Files, port: int, env: Files | None) -> None:
    (component,) = analyze_files(files).components
    assert_serves(component, port, env_of(component) if env is None else env)
    assert all(value.endswith(str(port)) for name, value in env_of(component).items() if "HOST" not in name)


def test_port_comes_from_the_files_that_the_command_runs() -> None:
    files = package("express", start="node src/main.js", dev="node dev.js") | {
        "dev.js": "require('express')().listen(4000)\n",
        "src/main.js": "require('./http')\n",
        "src/http/index.js": "require('express')().listen(5000)\n",
    }
    assert_serves(analyze_files(files).components[0], 5000, {})


def test_conventional_default_does_not_replace_a_dockerfile_variable() -> None:
    files = {"requirements.txt": "fastapi\n", "main.py": "from fastapi import FastAPI\napp = FastAPI()\n"}
    files |= dockerfile("ENV FORWARDED_ALLOW_IPS=10.0.0.1", "CMD uvicorn main:app --host 0.0.0.0")
    assert_serves(analyze_files(files).components[0], 8000, {})


def test_replacing_the_exposed_port_is_reported() -> None:
    analysis = analyze_files(FLASK | dockerfile("EXPOSE 8000", "CMD gunicorn -b :9000 app:app"))
    assert [port.port for port in analysis.components[0].ports] == [9000]
    assert contradictions(analysis) == [
        "api: port 8000 is declared, but its start command sets port 9000. Using 9000."
    ]


def test_compose_port_is_kept_and_the_image_variable_is_not_overwritten() -> None:
    files = EXPRESS | dockerfile("ENV PORT=4000", "CMD npm start") | compose("ports: ['80:3000']")
    analysis = analyze_files(files)
    assert_serves(analysis.components[0], 3000, {})
    assert any("--set web.port=4000" in message for message in contradictions(analysis))
    assert_serves(analyze_files(files, {"port": "4000"}).components[0], 4000, {"PORT": "4000"})


@pytest.mark.parametrize(
    ("files", "overrides", "env"),
    [
        (DOTNET, {"port": "9000"}, {"ASPNETCORE_URLS": "http://0.0.0.0:9000"}),
        (SPRING, {"port": "9000"}, {"SERVER_PORT": "9000"}),
        (EXPRESS | dockerfile("ENV PORT=4000", "CMD npm start"), {"port": "9000"}, {"PORT": "9000"}),
        (EXPRESS, {"env.PORT": "9000"}, {"PORT": "9000"}),
        (EXPRESS, {"command": "node server.js --port 9000"}, {"PORT": "9000"}),
        (FLASK, {"command": "gunicorn -b :9000 app:app"}, {}),
        (FLASK, {"command": "gunicorn -b :$PORT app:app", "port": "9000"}, {"PORT": "9000"}),
    ],
)
def test_overrides_move_the_port_and_its_variable(files: Files, overrides: Files, env: Files) -> None:
    analysis = analyze_files(files, overrides)
    assert_serves(analysis.components[0], 9000, env)
    assert not contradictions(analysis)


@pytest.mark.parametrize(
    ("files", "old"), [(FLASK, "8000"), ({"index.html": "<p>"}, "8080"), ({"index.php": "<?php"}, "8080")]
)
def test_generated_image_listens_on_the_declared_port(files: Files, old: str) -> None:
    declared = files | {"iarnet.yaml": "components:\n  web: {root: ., ports: [9000]}\n"}
    for analysis in (analyze_files(files, {"port": "9000"}), analyze_files(declared)):
        build = analysis.components[0].build
        assert build is not None
        assert build.dockerfile_inline is not None
        assert "9000" in build.dockerfile_inline
        assert old not in build.dockerfile_inline


def test_port_override_that_the_command_ignores_is_reported() -> None:
    analysis = analyze_files(FLASK | dockerfile("CMD gunicorn -b :8000 app:app"), {"port": "9000"})
    assert contradictions(analysis) == [
        "api: port 9000 is set, but its start command sets port 8000. Change one of them."
    ]


ELYSIA = {"src/index.ts": "import { Elysia } from 'elysia'\nexport default new Elysia().get('/', () => 'ok')\n"}
HONO = {
    "index.ts": "import { Hono } from 'hono'\nconst app = new Hono()\nexport default { port: 81, fetch: app.fetch }"
}


@pytest.mark.parametrize(
    ("files", "port", "env", "start"),
    [
        (
            package("http-server", start="http-server site -p $PORT") | {"site/index.html": "<h1>Open</h1>"},
            8080,
            {"PORT": "8080"},
            "npm run start",
        ),
        ({"app.py": WSGI}, 8000, {}, "gunicorn --bind 0.0.0.0:8000 app:application"),
        (package("elysia", start="bun src/index.ts") | ELYSIA, 3000, {"PORT": "3000"}, "npm run start"),
        (package("elysia") | ELYSIA | {"bun.lock": "{}"}, 3000, {"PORT": "3000"}, "bun src/index.ts"),
        (package("hono") | HONO, 81, {}, "bun index.ts"),
        (package("serve", start="serve site"), 3000, {"PORT": "3000"}, "npm run start"),
        (package("sirv-cli", start="sirv public"), 8080, {"PORT": "8080", "HOST": "0.0.0.0"}, "npm run start"),
        (package("x", start="x --port 5001"), 5001, {}, "npm run start"),
        ({"main.py": "async def app(scope, receive, send): ...\n"}, 8000, {}, "uvicorn main:app"),
        ({"main.py": "import os, x\nx.go(os.getenv('PORT', '81'))\n"}, 81, {"PORT": "81"}, "python main.py"),
        (package("x") | {"index.js": "require('x')(process.env.PORT)"}, 8080, {"PORT": "8080"}, "node index.js"),
        (
            {"go.mod": "module a/shop\n", "main.go": 'package main\nfunc main() { x.Go(os.Getenv("PORT")) }\n'},
            8080,
            {"PORT": "8080"},
            "",
        ),
        ({"main.rb": "X.go(ENV['PORT'])\n"}, 8080, {"PORT": "8080"}, "ruby main.rb"),
        ({"start.sh": "#!/bin/sh\nexec ./x -p $PORT\n"}, 8080, {"PORT": "8080"}, "sh start.sh"),
    ],
)
def test_unknown_server_gets_an_address(files: Files, port: int, env: Files, start: str) -> None:
    """Case server-taken-for-worker: `$PORT` in a script, a bare WSGI function and an exported Elysia application."""
    (component,) = analyze_files(files).components
    assert_serves(component, port, env)
    assert component.name in ("web", "api")
    assert (component.start_command or "").startswith(start)


@pytest.mark.parametrize(
    "files",
    [
        {"main.py": "import os, x\nx.connect(os.getenv('PORT', '5432'))\n"},
        package("x", start="x --host broker --port 5001"),
        package("x", start="x --db-port $DB_PORT"),
        package("x", start="node worker.js") | {"worker.js": "require('x')(process.env.PORT)"},
        package("x") | {"index.js": "export default { run() { return 1 } }"},
    ],
)
def test_client_is_not_taken_for_a_server(files: Files) -> None:
    (component,) = analyze_files(files).components
    assert (component.kind in ("worker", "job"), component.ports) == (True, ())


DJANGO = {"requirements.txt": "django\n", "manage.py": "# DJANGO_SETTINGS_MODULE\n", "db.py": "N = 'a.sqlite3'\n"}
VITE = package("vite", dev="vite", build="vite build") | {"index.html": ""}
RAILS = {"Gemfile": "gem 'rails'\n", "config.ru": "", "config/application.rb": "", "bin/rails": ""}


@pytest.mark.parametrize("source", ["Dockerfile", "Procfile", "Compose", "override"])
@pytest.mark.parametrize(
    ("files", "command", "port", "address"),
    [
        (DJANGO, "python manage.py runserver", 8000, "runserver 0.0.0.0:8000"),
        (DJANGO, "python manage.py runserver 9000", 9000, "runserver 0.0.0.0:9000"),
        (DJANGO, "./manage.py runserver 127.0.0.1:9000", 9000, "runserver 0.0.0.0:9000"),
        (FLASK, "flask run", 5000, "FLASK_RUN_HOST=0.0.0.0"),
        (FLASK, "flask --app app --debug run -p 5050", 5050, "FLASK_RUN_HOST=0.0.0.0"),
        (FLASK, "flask run --host localhost", 5000, "--host 0.0.0.0"),
        (VITE, "npx vite", 5173, "vite --host 0.0.0.0 --port 5173"),
        (VITE, "npm run dev", 5173, "--host 0.0.0.0 --port 5173"),
        (VITE, "npm run dev -- --port 4000", 4000, "--port 4000 --host 0.0.0.0"),
        (package("next", dev="next dev -p 3100", build="next build"), "npm run dev", 3100, " dev"),
        (RAILS, "bundle exec rails s", 3000, "BINDING=0.0.0.0"),
        (RAILS, "bin/rails server -p 4000", 4000, "BINDING=0.0.0.0"),
    ],
)
def test_port_and_address_follow_a_development_server(
    source: str, files: Files, command: str, port: int, address: str
) -> None:
    declarations = {
        "Dockerfile": dockerfile(f"CMD {command}"),
        "Procfile": {"Procfile": f"web: {command}\n"},
        "Compose": dockerfile() | compose(f"command: '{command}'"),
    }
    tree = InMemorySourceTree(files | declarations.get(source, {}))
    values = {f"{analyze(tree).components[0].name}.command": command} if source == "override" else {}
    overrides = AppOverrides(values=values)
    component = apply_overrides(analyze(tree, variables=get_analysis_variables(overrides)), overrides).components[0]
    generated = (component.build and component.build.dockerfile_inline) or ""
    argv = component.command or (json.loads(generated.rpartition("\nCMD ")[2]) if generated else [command])
    assert component.port
    assert component.port.port == port
    assert address in " ".join([*argv, *(f"{v.name}={v.value}" for v in component.env)]).replace('"', "")
    assert "nginx" not in generated


@pytest.mark.parametrize(
    ("lines", "command"),
    [
        (('ENTRYPOINT ["python", "manage.py"]', 'CMD ["runserver"]'), ("runserver", "0.0.0.0:8000")),
        (("EXPOSE 80", "CMD python manage.py runserver"), ("python", "manage.py", "runserver", "0.0.0.0:80")),
        (("CMD python manage.py runserver $ADDRESS",), None),
    ],
)
def test_development_server_gets_only_the_arguments_that_it_lacks(
    lines: tuple[str, ...], command: tuple[str, ...] | None
) -> None:
    assert (analyze_files(DJANGO | dockerfile(*lines)).components[0].command or None) == command


@pytest.mark.parametrize(
    ("files", "line", "bound"),
    [
        (DJANGO, "exec python manage.py runserver # serve", "exec python manage.py runserver 0.0.0.0:8000"),
        (DJANGO, 'python manage.py runserver 9000 "$@"', "python manage.py runserver 0.0.0.0:9000"),
        (DJANGO, "python manage.py runserver 0.0.0.0:9000", ""),
        (package("vite", dev="vite"), "npm run dev", "npm run dev -- --host 0.0.0.0 --port 5173"),
    ],
)
def test_development_server_in_a_shell_script_gets_its_address(files: Files, line: str, bound: str) -> None:
    files = files | {"boot.sh": f"#!/bin/sh\n# Prepare.\necho starting\n{line}\n\n"}
    (component,) = analyze_files(files | {"Procfile": "web: sh boot.sh\n"}).components
    rewrites = [(each.line, each.new) for each in component.rewrites if each.file == "boot.sh"]
    assert rewrites == ([(4, bound)] if bound else [])
    warnings = analyze_files(files | dockerfile('ENTRYPOINT ["./boot.sh"]')).warnings
    assert [f"`{bound}`" in each.message for each in warnings if each.file == "boot.sh"] == [True] * len(rewrites)


def test_script_that_runs_its_arguments_is_unchanged() -> None:
    image = dockerfile('ENTRYPOINT ["./boot.sh"]', 'CMD ["python", "manage.py", "runserver"]')
    (component,) = analyze_files(DJANGO | image | {"boot.sh": 'echo starting\nexec "$@"\n'}).components
    assert component.command == ("python", "manage.py", "runserver", "0.0.0.0:8000")
