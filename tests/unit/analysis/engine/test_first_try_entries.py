"""Entry points are found by content, and the hints for choosing another one work."""

import json
import re
import shlex

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.errors import NothingToRun
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.component import Component
from iarnet.models.variables import get_analysis_variables

GEMFILE = {"Gemfile": 'gem "sinatra"\ngem "puma"\ngem "rackup"\n'}
SINATRA = 'require "sinatra"\n\nget("/") { "guest book" }\n'
SINATRA_CLASS = 'require "sinatra/base"\nclass Book < Sinatra::Base\n  get("/") { "hi" }\nend\n'
SINATRA_OPTIONS = " -o 0.0.0.0 -p ${PORT:-4567}"
EXPRESS_APP = "const app = require('express')();\napp.get('/', (q, r) => r.send('hi'));\n"
NODE_SERVER = "require('http').createServer().listen(4100);\n"
PYTHON_SERVER = "from http.server import HTTPServer\ndef serve():\n    HTTPServer(('', 4100), None).serve_forever()\n"
REQUIREMENTS = {"requirements.txt": "flask\n"}
FLASK = "from flask import Flask\napp = Flask(__name__)\n"
FLASK_FACTORY = "from flask import Flask\ndef create_app(mode=None):\n    app = Flask(__name__)\n    return app\n"
PYTHON_MAIN = "if __name__ == '__main__':\n    print('done')\n"
GO_MOD = {"go.mod": "module example.org/shop\n\ngo 1.23\n"}
GO_MAIN = "package main\n\nfunc main() {}\n"
GO_SERVER = 'package main\n\nimport "net/http"\n\nfunc main() { http.ListenAndServe(":7100", nil) }\n'
POM = {"pom.xml": "<project><artifactId>shop</artifactId></project>"}
JAVA = "src/main/java/com/example"
JAVA_COMMAND = "java -cp 'app.jar:lib/*' com.example."
CONSOLE_PROJECT = (
    '<Project Sdk="Microsoft.NET.Sdk"><PropertyGroup><OutputType>Exe</OutputType></PropertyGroup></Project>'
)
WEB_PROJECT = '<Project Sdk="Microsoft.NET.Sdk.Web"></Project>'


def package(**fields: object) -> dict[str, str]:
    return {"package.json": json.dumps({"name": "shop", "dependencies": {"express": "^4"}} | fields)}


def express(port: int) -> str:
    return f"{EXPRESS_APP}app.listen({port});\n"


def java_class(name: str, body: str = "", method: str = "public static void main") -> dict[str, str]:
    text = f"package com.example;\npublic class {name} {{\n  {method}(String[] args) {{ {body} }}\n}}\n"
    return {f"{JAVA}/{name}.java": text}


def analyze_files(files: dict[str, str], *settings: str) -> Analysis:
    """Analyze the files and apply `--set` values, as a deployment does."""
    overrides = AppOverrides(values=dict(setting.split("=", 1) for setting in settings))
    return apply_overrides(analyze(InMemorySourceTree(files), variables=get_analysis_variables(overrides)), overrides)


def get_port(component: Component) -> int | None:
    return component.port.port if component.port else None


def get_dockerfile(component: Component) -> str:
    assert component.build
    assert component.build.dockerfile_inline
    return component.build.dockerfile_inline


def list_offered_settings(text: str) -> list[str]:
    """Return the values of the `--set` options in a message, as a shell would read them."""
    return [
        shlex.split(word)[0] for word in re.findall(r"--set ((?:'[^']*'|\"[^\"]*\"|[^\s;'\"])+?)(?=;|\. |$)", text)
    ]


def list_ambiguities(analysis: Analysis) -> list[str]:
    return [warning.message for warning in analysis.warnings if warning.code == "ambiguous-entry-point"]


def test_finds_a_sinatra_file_of_any_name() -> None:
    """Case sinatra-file-name."""
    (component,) = analyze_files(GEMFILE | {"guestbook.rb": SINATRA}).components
    assert (component.framework, get_port(component)) == ("sinatra", 4567)
    assert component.start_command == f"bundle exec ruby guestbook.rb{SINATRA_OPTIONS}"


def test_finds_an_express_file_of_any_name() -> None:
    """Case sinatra-file-name, second variant."""
    (component,) = analyze_files(package() | {"shop.js": express(4100)}).components
    assert (component.framework, component.start_command, get_port(component)) == ("express", "node shop.js", 4100)


def test_installs_the_imports_of_a_file_without_package_json() -> None:
    analysis = analyze_files({"shop.js": f"require('fs');\nrequire('node:os');\nrequire('./x');\n{express(4100)}"})
    assert '"--no-fund", "express@latest"]' in get_dockerfile(analysis.components[0])
    assert [warning.code for warning in analysis.warnings] == ["no-manifest"]


ENTRY_POINTS: dict[str, tuple[dict[str, str], str, int | None]] = {
    "ruby subdirectory": (
        GEMFILE | {"lib/book.rb": SINATRA, "spec/fake.rb": SINATRA, "scripts/app.rb": SINATRA},
        f"bundle exec ruby lib/book.rb{SINATRA_OPTIONS}", 4567,
    ),
    "ruby importer": (
        GEMFILE | {"app.rb": SINATRA_CLASS, "boot.rb": 'require_relative "app"\nBook.run!\n'},
        f"bundle exec ruby boot.rb{SINATRA_OPTIONS}", 4567,
    ),
    "ruby routes in another file": (
        GEMFILE
        | {"book.rb": 'require "sinatra"\nrequire "./pages"\n', "pages.rb": SINATRA},
        f"bundle exec ruby book.rb{SINATRA_OPTIONS}", 4567,
    ),
    "ruby class": (GEMFILE | {"book.rb": SINATRA_CLASS}, "bundle exec ruby -r ./book.rb -e 'Book.run!'", 4567),
    "ruby without Gemfile": ({"echo.rb": 'require "socket"\ns = TCPServer.new(4200)\n'}, "ruby echo.rb", 4200),
    "node missing main": (package(main="index.js") | {"shop.js": express(4100)}, "node shop.js", 4100),
    "node main only exports": (
        package(main="app.js")
        | {"app.js": f"{EXPRESS_APP}module.exports = app;\n", "bin/serve.js": "require('../app').listen(4100);\n"},
        "node bin/serve.js", 4100,
    ),
    "node content before name": (
        package() | {"index.js": "module.exports = {};\n", "lib/http/shop.js": express(4100)},
        "node lib/http/shop.js", 4100,
    ),
    "node importer": (
        package() | {"shop.js": "require('./lib/http');\n", "lib/http.js": express(4100)}, "node shop.js", 4100,
    ),
    "node importer of a function": (
        package() | {
            "shop.js": "const { start } = require('./server');\nstart();\n",
            "server.js": "exports.start = () => {\n  require('express')().listen(4100);\n};\n",
        },
        "node shop.js", 4100,
    ),
    "node script that uses the server": (
        package() | {"report.js": "require('./server');\n", "server.js": express(4100)}, "node server.js", 4100,
    ),
    "node tools": (
        package() | {"src/shop.js": express(4100), "mock-api.js": express(4200), "scripts/server.js": express(4300)},
        "node src/shop.js", 4100,
    ),
    "node typescript": (package() | {"src/shop.ts": express(4100)}, "tsx src/shop.ts", 4100),
    "node bot": (
        package(dependencies={"telegraf": "^4"}) | {"greeter.js": "require('telegraf');\n"}, "node greeter.js", None,
    ),
    "node without package.json": ({"shop.js": NODE_SERVER}, "node shop.js", 4100),
    "python without requirements": ({"shop.py": FLASK}, "gunicorn --bind 0.0.0.0:8000 shop:app", 8000),
    "python factory": (
        REQUIREMENTS | {"shop.py": FLASK_FACTORY, "scripts/app.py": FLASK},
        "gunicorn --bind 0.0.0.0:8000 'shop:create_app()'", 8000,
    ),
    "python caller of a factory": (
        REQUIREMENTS | {"app.py": FLASK_FACTORY, "live.py": "from app import create_app\nsite = create_app(1)\n"},
        "gunicorn --bind 0.0.0.0:8000 live:site", 8000,
    ),
    "python importer": (
        REQUIREMENTS | {"clean.py": PYTHON_MAIN, "report.py": f"import clean\n{PYTHON_MAIN}"}
        | {"setup.py": PYTHON_MAIN},
        "python report.py", None,
    ),
    "python importer of a server": (
        REQUIREMENTS | {
            "shop.py": "from net import serve\nserve()\n",
            "net.py": PYTHON_SERVER,
        },
        "python shop.py", 4100,
    ),
    "python loop": (REQUIREMENTS | {"poll.py": "while True:\n    pass\n"}, "python poll.py", None),
    "go tools": (GO_MOD | {"cmd/shop/shop.go": GO_SERVER, "hack/proxy/main.go": GO_SERVER}, "./shop", 7100),
    "go program before tool": (GO_MOD | {"cmd/gen/main.go": GO_MAIN, "cmd/report/r.go": GO_MAIN}, "./report", None),
    "go files": (GO_MOD | {"ask.go": GO_MAIN, "store.go": GO_SERVER}, "./store", 7100),
    "java server": (
        POM | java_class("Audit") | java_class("Shop", "new Http();")
        | java_class("Http", "new ServerSocket(7200);", "void open"),
        f"{JAVA_COMMAND}Shop", 7200,
    ),
    "java modifiers": (POM | java_class("Shop", method="static public void main"), f"{JAVA_COMMAND}Shop", None),
    "java without Main-Class": (
        {"pom.xml": "<project><build><plugins><plugin><artifactId>maven-shade-plugin</artifactId></plugin></plugins>"
                    "</build></project>"} | java_class("Shop"),
        f"{JAVA_COMMAND}Shop", None,
    ),
    "kotlin function": (
        POM | {f"{JAVA}/shop.kt": "package com.example\nsuspend fun main() {}\n"}, f"{JAVA_COMMAND}ShopKt", None,
    ),
    "kotlin object": (
        POM | {f"{JAVA}/Boot.kt": "package com.example\nobject Shop {\n  @JvmStatic\n  fun main() {}\n}\n"},
        f"{JAVA_COMMAND}Shop", None,
    ),
    "dotnet": (
        {"Admin.csproj": CONSOLE_PROJECT, "Shop.csproj": WEB_PROJECT, "Host.cs": "WebApplication.Create().Run();\n"},
        "dotnet Shop.dll", 8080,
    ),
}  # fmt: skip


@pytest.mark.parametrize("case", ENTRY_POINTS)
def test_finds_the_entry_point_by_content(case: str) -> None:
    files, command, port = ENTRY_POINTS[case]
    analysis = analyze_files(files)
    assert [(each.start_command, get_port(each)) for each in analysis.components] == [(command, port)]
    assert list_ambiguities(analysis) == []


def test_builds_one_of_several_go_programs_in_a_directory() -> None:
    files = GO_MOD | {"ask.go": GO_MAIN, "store.go": GO_SERVER, "shared.go": "package main\n"}
    assert '"./store.go", "./shared.go"]' in get_dockerfile(analyze_files(files).components[0])


def test_a_development_server_does_not_replace_the_project() -> None:
    preview = {"preview.py": "from http.server import HTTPServer\nHTTPServer(('', 4000), None).serve_forever()\n"}
    assert [each.kind for each in analyze_files(preview | {"index.html": "<html>"}).components] == ["static"]
    (component,) = analyze_files(preview | package() | {"shop.js": express(4100)}).components
    assert component.start_command == "node shop.js"


AMBIGUOUS: dict[str, tuple[dict[str, str], str, int | None]] = {
    "node": (package() | {"admin.js": express(4100), "shop.js": express(4200)}, '"shop.js"', 4200),
    "ruby": (GEMFILE | {"admin.rb": SINATRA, "shop.rb": SINATRA}, "shop.rb", 4567),
    "python": (REQUIREMENTS | {"admin.py": FLASK, "shop.py": FLASK}, "shop:app", 8000),
    "go": (GO_MOD | {"cmd/audit/main.go": GO_MAIN, "cmd/report/main.go": GO_MAIN}, "./cmd/report", None),
    "java": (
        POM | java_class("Admin", "new ServerSocket(7100);") | java_class("Shop", "new ServerSocket(7200);"),
        "com.example.Shop", 7200,
    ),
    "dotnet": ({"Admin.csproj": WEB_PROJECT, "Shop.csproj": WEB_PROJECT}, "Shop.csproj", 8080),
}  # fmt: skip


@pytest.mark.parametrize("case", AMBIGUOUS)
def test_the_setting_in_the_warning_chooses_the_other_candidate(case: str) -> None:
    files, built, port = AMBIGUOUS[case]
    first = analyze_files(files)
    assert built not in get_dockerfile(first.components[0])
    (setting,) = list_offered_settings(*list_ambiguities(first))

    chosen = analyze_files(files, setting)
    (component,) = chosen.components
    assert built in get_dockerfile(component)
    assert get_port(component) == port
    assert list_ambiguities(chosen) == []


def test_choosing_a_candidate_keeps_the_workers() -> None:
    files = package(scripts={"worker": "node jobs.js"}) | {"admin.js": express(4100), "shop.js": express(4200)}
    assert [each.name for each in analyze_files(files, "api.command=node shop.js").components] == ["api", "worker"]


REFUSED: dict[str, tuple[dict[str, str], str, str]] = {
    "node": (package() | {"scripts/preview.js": express(4100)}, "scripts/preview.js", "."),
    "node in a subdirectory": ({"api/package.json": "{}", "api/lib/shop.js": "boot();\n"}, "api/lib/shop.js", "api"),
    "node without package.json": ({"shop.ts": "boot();\n"}, "shop.ts", "."),
    "python": (REQUIREMENTS | {"tools/report.py": PYTHON_MAIN}, "tools/report.py", "."),
    "python without requirements": ({"my report.py": "print(1)\n"}, "my report.py", "."),
    "ruby": (GEMFILE | {"book.rb": "puts 1\n"}, "book.rb", "."),
    "ruby without Gemfile": ({"book.rb": "puts 1\n"}, "book.rb", "."),
}


@pytest.mark.parametrize("case", REFUSED)
def test_the_setting_in_the_refusal_runs_the_candidate(case: str) -> None:
    files, path, root = REFUSED[case]
    with pytest.raises(NothingToRun) as raised:
        analyze_files(files)
    assert path in raised.value.message
    (setting,) = list_offered_settings(raised.value.hint)

    (component,) = analyze_files(files, setting).components
    assert (component.name, component.root) == ("web", root)
    assert component.command
    assert component.command[-1] == path.removeprefix(f"{root}/")
    assert component.command[-1] in get_dockerfile(component)


def test_the_refusal_lists_a_project_without_a_main_function() -> None:
    with pytest.raises(NothingToRun, match=r"Considered.*: go\.mod\."):
        analyze_files(GO_MOD | {"shop.go": "package shop\n"})


def test_framework_that_is_imported_in_a_function_is_installed() -> None:
    manage = (
        "import os\n\n\ndef main():\n    os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'todo.settings')\n"
        "    from django.core.management import execute_from_command_line\n"
    )
    files = {
        "manage.py": manage,
        "todo/settings.py": "DEBUG = True\n",
        "todo/urls.py": "from django.urls import path\n",
    }
    (component,) = analyze_files(files).components
    assert component.build
    assert re.search(r'"pip", "install", "django"', component.build.dockerfile_inline or "")


@pytest.mark.parametrize(
    ("block", "is_run"),
    [
        ("with app.app_context():\n        db.create_all()\n    app.run()", True),
        ("db.create_all()\n    app.run(debug=True)", True),
        ("app.run()", False),
        ("db.drop_all()\n    db.create_all()\n    app.run()", False),
        ("db.create_all()\n    thread.start()\n    app.run()", False),
        ("db.create_all()\n    serve(app)", False),
    ],
)
def test_main_block_that_only_creates_tables_runs_before_gunicorn(block: str, is_run: bool) -> None:
    (component,) = analyze_files(
        REQUIREMENTS | {"app.py": f"{FLASK}if __name__ == '__main__':\n    {block}\n"}
    ).components
    assert component.build
    dockerfile = component.build.dockerfile_inline or ""
    assert "gunicorn" in dockerfile
    assert ("FLASK_RUN_FROM_CLI=true python app.py" in component.release.migration) is is_run


def test_flask_socketio_is_served_with_threads() -> None:
    (component,) = analyze_files({"requirements.txt": "flask\nFlask-SocketIO\n", "app.py": FLASK}).components
    assert '"--threads", "100"' in get_dockerfile(component)


@pytest.mark.parametrize(("start", "is_kept"), [("fastify start index.js", True), ("node index.js", False)])
def test_command_line_package_of_the_start_script_is_installed(start: str, is_kept: bool) -> None:
    package = {"scripts": {"start": start}, "dependencies": {"fastify": "5"}, "devDependencies": {"fastify-cli": "7"}}
    (component,) = analyze_files({"package.json": json.dumps(package), "index.js": NODE_SERVER}).components
    assert ("--omit=dev" not in get_dockerfile(component)) is is_kept


def test_concatenated_address_of_a_hosted_database_is_reported() -> None:
    package = {"scripts": {"start": "node index.js"}, "dependencies": {"express": "4", "mongoose": "8"}}
    connect = "require('mongoose').connect('mongodb+srv://ann:' + encode('secret') + '@one.mongodb.net/shop');\n"
    analysis = analyze_files({"package.json": json.dumps(package), "index.js": connect + NODE_SERVER})
    assert "external-database" in {warning.code for warning in analysis.warnings}


@pytest.mark.parametrize("module", ["app", "thing"])
def test_wsgi_application_is_found_by_its_name(module: str) -> None:
    code = "def application(env, start):\n    start('200 OK', [])\n    return [b'hi']\n"
    (component,) = analyze_files({"requirements.txt": "", f"{module}.py": code}).components
    assert f"{module}:application" in get_dockerfile(component)
