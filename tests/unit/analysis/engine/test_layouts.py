"""Which programs a repository holds, however its folders lie."""

import json

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.component import Component

WEB = '<Project Sdk="Microsoft.NET.Sdk.Web" />'
SERVER = {"index.js": "require('http').createServer().listen(3000)\n"}
PAGE = '<script type="module" src="/src/main.ts"></script>'
EXPRESS = '{"scripts": {"start": "node index.js"}, "dependencies": {"express": "4"}}'


def found(files: dict[str, str]) -> dict[str, Component]:
    return {component.name: component for component in analyze(MemoryTree(files)).components}


def roots(files: dict[str, str]) -> list[str]:
    return sorted(component.root for component in found(files).values())


def test_a_manifest_tells_of_a_program_however_deep_it_lies() -> None:
    files = {
        "src/Services/Basket/Basket.API/Basket.API.csproj": WEB,
        "src/Services/Orders/Command/Worker/Worker.csproj": WEB,
        "src/Services/Stock/Command/Worker/Worker.csproj": WEB,
    }
    assert set(found(files)) == {"basket-api", "worker", "command-worker"}


@pytest.mark.parametrize(
    "folder", ["end-to-end-tests", "Shop.UnitTests", ".github/checks", "e2e-app", "packaging/deb"]
)
def test_what_only_serves_development_is_left_aside(folder: str) -> None:
    files = {"api/package.json": EXPRESS, **{f"api/{name}": text for name, text in SERVER.items()}}
    assert roots({**files, f"{folder}/package.json": EXPRESS, f"{folder}/index.js": SERVER["index.js"]}) == ["api"]


def test_a_program_beside_the_dockerfile_of_its_database_is_one_too() -> None:
    go = "module a\n\nrequire github.com/lib/pq v1.10.0\n"
    code = 'package main\nfunc main() { http.ListenAndServe(":80", nil) }\n'
    components = found({"go.mod": go, "main.go": code, "Dockerfile": "FROM postgres:15\nCOPY a.sql /\n"})
    assert {name: component.kind for name, component in components.items()} == {"api": "api", "postgres": "database"}


def test_an_application_for_phones_is_none_of_a_server_s() -> None:
    phone = {
        "phone/pubspec.yaml": "name: till\ndependencies:\n  flutter:\n    sdk: flutter\n",
        "phone/lib/main.dart": "",
    }
    assert roots({"till/package.json": EXPRESS, "till/index.js": SERVER["index.js"], **phone}) == ["till"]


def test_a_folder_whose_name_only_contains_such_a_word_is_none() -> None:
    files = {"contest/package.json": EXPRESS, "contest/index.js": SERVER["index.js"], "api/package.json": EXPRESS}
    assert "contest" in roots({**files, "api/index.js": SERVER["index.js"]})


def test_the_root_of_a_workspace_stays_when_it_is_an_application_itself() -> None:
    files = {
        "package.json": '{"scripts": {"start": "node .output/server/index.mjs"}, "devDependencies": {"nuxt": "3"}}',
        "pnpm-workspace.yaml": "packages:\n  - proxy\n",
        "proxy/package.json": EXPRESS,
        "proxy/index.js": SERVER["index.js"],
    }
    assert roots(files) == [".", "proxy"]


def test_settings_of_pnpm_make_no_workspace() -> None:
    kit = '{"devDependencies": {"@sveltejs/kit": "2", "@sveltejs/adapter-node": "5"}}'
    files = {"package.json": kit, "pnpm-workspace.yaml": "onlyBuiltDependencies:\n  - esbuild\n"}
    assert found(files)["web"].framework == "sveltekit"


def test_a_library_that_is_built_with_vite_is_no_site() -> None:
    vite = '{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "5"}}'
    site = {"apps/web/package.json": vite, "apps/web/index.html": "<div id=app>"}
    parts = {"packages/ui/package.json": vite, "packages/ui/index.html": PAGE, "packages/log/package.json": vite}
    config = {"packages/ui/vite.config.ts": "export default { build: { lib: { entry: 'a.ts' } } }"}
    top = {"package.json": '{"workspaces": ["apps/*", "packages/*"]}'}
    assert roots({**top, **site, **parts, **config}) == ["apps/web"]


def test_pages_that_a_server_of_the_same_folder_delivers_are_a_part_of_it() -> None:
    pom = "<project><dependencies><dependency><groupId>org.springframework.boot</groupId>"
    pom += "<artifactId>spring-boot-starter-web</artifactId></dependency></dependencies></project>"
    files = {
        "pom.xml": pom,
        "src/main/java/App.java": "class App { public static void main(String[] a) {} }",
        "package.json": '{"dependencies": {"@angular/core": "18"}, "scripts": {"build": "ng build"}}',
        "src/main/webapp/package.json": '{"devDependencies": {"vite": "5"}}',
        "src/main/webapp/index.html": "",
    }
    assert [(c.language, c.framework) for c in found(files).values()] == [("java", "spring-boot")]


def test_a_program_whose_dependencies_are_listed_a_folder_higher_is_one() -> None:
    files = {
        "requirements.txt": "django\n",
        "shop/manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
        "shop/shop/settings.py": "WSGI_APPLICATION = 'shop.wsgi.application'",
        "shop/shop/wsgi.py": "import django\napplication = django.app()",
    }
    assert roots(files) == ["."]
    assert roots({**files, "shop/api/package.json": EXPRESS, "shop/api/index.js": SERVER["index.js"]}) == [
        ".",
        "shop/api",
    ]


def test_styles_that_are_only_built_again_and_again_are_no_program() -> None:
    scripts = {"start": "npm run dev", "dev": "cross-env NODE_ENV=development tailwindcss -i a.css -o b.css -w"}
    files = {"api/package.json": EXPRESS, "api/index.js": SERVER["index.js"]}
    assert roots({**files, "theme_src/package.json": json.dumps({"scripts": scripts})}) == ["api"]


def test_scripts_for_the_pages_of_another_program_are_none() -> None:
    pages = {"assets_src/package.json": '{"main": "dist/a.js"}', "assets_src/dist/a.js": "document.title = 'a'"}
    assert roots({**pages, "web.py": "import flask\napp = flask.Flask('a')", "requirements.txt": "flask"}) == ["."]
    assert roots(pages) == ["assets_src"]


def test_a_start_command_belongs_to_the_tool_that_it_names_else_to_who_has_a_program() -> None:
    go = {"go.mod": "module example.org/shop\n", "main.go": "package main\nfunc main() {\n for {\n }\n}\n"}
    both = {**go, "package.json": '{"private": true}'}

    def language(**more: str) -> str | None:
        return next(iter(found({**both, **more}).values())).language

    assert language(Dockerfile='FROM alpine\nCMD ["/app/start.sh"]\n') == "go"
    assert language(Procfile="web: node tools.js\n") == "javascript"


@pytest.mark.parametrize(
    "dockerfile",
    [
        "FROM eclipse-temurin:17\nARG ARTIFACT\nCOPY ${ARTIFACT}.jar app.jar\n",
        "ARG GO=GIVE_A_VERSION\nFROM golang:$GO\nCOPY . .\nRUN make\n",
    ],
)
def test_a_dockerfile_for_many_builds_is_passed_over(dockerfile: str) -> None:
    files = {
        "docker/Dockerfile": dockerfile,
        "api/package.json": EXPRESS,
        "api/index.js": SERVER["index.js"],
    }
    analysis = analyze(MemoryTree(files))
    assert [component.root for component in analysis.components] == ["api"]
    assert "dockerfile-of-many" in {warning.code for warning in analysis.warnings}


def test_an_image_that_starts_nothing_is_generated() -> None:
    """Nothing but the prompt of its language, which ends at once. A command from elsewhere makes it a program."""
    files = {**SERVER, "package.json": EXPRESS, "Dockerfile": "FROM node:20\nWORKDIR /srv\nCOPY . .\n"}
    compose = "services:\n  shop:\n    build: .\n    ports: [3000:3000]\n"
    for more in ({}, {"compose.yaml": compose}):
        [component] = found({**files, **more}).values()
        assert component.build is not None
        assert (component.build.dockerfile, component.start_command) == (None, "npm run start")
    [component] = found({**files, "compose.yaml": f"{compose}    command: node index.js\n"}).values()
    assert component.build is not None
    assert component.build.dockerfile == "Dockerfile"


def test_a_tool_that_is_installed_from_elsewhere_is_not_the_program_beside_it() -> None:
    packages = '{"scripts": {"start": "node index.js"}, "dependencies": {"express": "4", "pg": "8"}}'
    compose = "services:\n  shop:\n    build: .\n  mails:\n    build: {context: ., dockerfile: mails.Dockerfile}\n"
    files = {**SERVER, "package.json": packages, "compose.yaml": compose + "    ports: [1080:1080]\n"}
    files |= {"Dockerfile": "FROM node:20\nCOPY . .\nCMD node index.js\n"}
    components = found(files | {"mails.Dockerfile": "FROM node:20\nRUN npm i -g mails\nCMD mails\n"})
    assert (components["mails"].framework, components["mails"].env) == (None, ())
    assert components["shop"].framework == "express"


def test_a_database_whose_image_takes_nothing_of_the_program_is_one() -> None:
    """Though it is built where the program lies, and has a command of its own."""
    database = "    build: {context: ., dockerfile: db/Dockerfile}\n    command: mongod --quiet\n"
    manifest = '{"scripts": {"start": "node index.js"}, "dependencies": {"mongoose": "8"}}'
    files = {**SERVER, "package.json": manifest, "Dockerfile": "FROM node:20\nCOPY . .\nCMD node index.js\n"}
    files |= {"db/Dockerfile": "FROM mongo:7\nENTRYPOINT mongod --replSet rs0\n"}
    components = found(files | {"compose.yaml": f"services:\n  shop:\n    build: .\n  db:\n{database}"})
    assert {name: component.kind for name, component in components.items()} == {"shop": "api", "db": "database"}


def test_what_tells_the_context_of_a_build() -> None:
    def context(path: str, text: str, **more: str) -> str:
        files = {path: text, "src/Shop/Shop.csproj": WEB, "src/Shared/Shared.cs": "", **more}
        return next(c.build.context for c in found(files).values() if c.build)

    work = 'FROM sdk AS build\nCOPY . .\nWORKDIR "/src/Shop"\nRUN dotnet publish\n'
    assert context("src/Shop/Dockerfile", work) == "."
    named = "FROM sdk\nCOPY Shop/Shop.csproj Shop/\nCOPY Shared/ Shared/\nCOPY . .\n"
    assert context("src/Shop/Dockerfile", named) == "src"
    assert context("src/Shop/Dockerfile", "FROM sdk\nCOPY . .\n") == "src/Shop"


def test_a_dockerfile_in_another_folder_is_about_the_program_that_it_copies() -> None:
    program = {"package.json": EXPRESS, **SERVER}
    one = found({**program, "other/Dockerfile": "FROM node:22\nCOPY package.json index.js ./\nEXPOSE 3000\n"})
    assert [(c.root, c.framework) for c in one.values()] == [(".", "express")]
    aside = {"packaging/deb/Dockerfile": "FROM debian\nCOPY package.json index.js ./\nCMD make\n"}
    assert found({**program, **aside})["api"].build.dockerfile is None  # type: ignore[union-attr]


def test_the_same_program_on_several_bases_is_one() -> None:
    text = "FROM node:22\nCOPY . .\nEXPOSE 3000\nCMD node index.js\n"
    docker = {f"docker/{name}.Dockerfile": text for name in ("alpine", "default", "edge-ubuntu")}
    components = found({"package.json": EXPRESS, **SERVER, **docker})
    assert [c.build.dockerfile for c in components.values() if c.build] == ["docker/default.Dockerfile"]


def test_of_a_folder_without_a_program_the_start_command_names_the_member() -> None:
    files = {
        "package.json": '{"workspaces": ["apps/*"]}',
        "apps/shop/package.json": EXPRESS,
        "apps/shop/index.js": SERVER["index.js"],
        "apps/mail/package.json": '{"scripts": {"start": "node index.js"}, "dependencies": {"koa": "2"}}',
        "apps/mail/index.js": "require('koa')().listen(3001)",
        "Dockerfile": "FROM node:22\nCOPY . .\nCMD npx turbo run start --filter=@acme/shop\n",
    }
    assert {c.framework for c in found(files).values()} == {"express"}


def test_a_process_that_nothing_builds_is_left_out_beside_others() -> None:
    files = {"package.json": EXPRESS, **SERVER, "parts/live/Procfile": "web: run --it\n"}
    analysis = analyze(MemoryTree(files))
    assert [component.root for component in analysis.components] == ["."]
    assert "not-built" in {warning.code for warning in analysis.warnings}


def test_who_waits_for_whom_in_an_example_is_left_out_with_it() -> None:
    files = {"package.json": EXPRESS, **SERVER, "examples/queue/Procfile": "release: migrate\nweb: serve\n"}
    analysis = analyze(MemoryTree(files))
    assert [component.root for component in analysis.components] == ["."]
    assert analysis.edges == ()


def test_an_image_that_is_made_here_is_built() -> None:
    compose = (
        "services:\n  app:\n    image: ghcr.io/acme/umami:1\n    ports: [3000:3000]\n  db:\n    image: postgres:15\n"
    )
    program = {"package.json": '{"name": "umami", "scripts": {"start": "node index.js"}}', **SERVER}
    components = found({**program, "compose.yaml": compose})
    assert set(components) == {"app", "db"}
    assert (components["app"].image, components["app"].root) == (None, ".")
    assert found({**program, "compose.yaml": compose.replace("umami", "other")})["app"].image
    python = {"setup.py": "setup(\n    name='umami',\n)", "web.py": "import flask\napp = flask.Flask('a')"}
    assert found({**python, "compose.yaml": compose})["app"].build


def test_an_image_of_the_project_is_made_by_its_only_dockerfile_and_may_be_called_as_its_app() -> None:
    compose = "services:\n  app:\n    image: acme/kiosk\n    ports: [3000:3000]\n"
    packed = {"apps/web/Dockerfile": "FROM node:22\nCOPY . .\nCMD node index.js\n", "apps/web/package.json": EXPRESS}
    components = found({**packed, "app.json": '{"name": "kiosk"}', "compose.yaml": compose})
    assert components["app"].root == "apps/web"


def test_an_image_that_the_guide_builds_is_made_here() -> None:
    compose = "services:\n  app:\n    image: counter:latest\n    ports: [3000:3000]\n"
    files = {"shop/package.json": EXPRESS, "shop/index.js": SERVER["index.js"], "compose.yaml": compose}
    assert found(files)["app"].image == "counter:latest"
    assert found({**files, "README.md": "    docker build -t counter ./shop\n"})["app"].root == "shop"


BELOW = "services:\n  shop:\n    build: {context: .., dockerfile: docker/Dockerfile}\n    ports: [3000:3000]\n"


def test_an_image_that_the_project_s_workflows_push_is_the_project() -> None:
    compose = "services: {app: {image: 'ghcr.io/acme/shop:latest', ports: ['3000:3000']}}"
    files = {"compose.yaml": compose, "package.json": EXPRESS, **SERVER}
    pushes = {".github/workflows/build.yaml": "tags: |\n  acme/shop:latest\n  ghcr.io/acme/shop:latest\n"}
    several = {".github/workflows/build.yaml": "images: acme/shop\nimages: acme/other\n"}
    tests = {".github/workflows/test.yaml": "services: {shop: {image: 'ghcr.io/acme/shop:1'}}\n"}
    assert found({**files, **pushes})["app"].build
    runs = {".github/workflows/test.yaml": "run: |\n  docker run -d --name mail acme/mail:latest\n"}
    assert found({**files, **pushes, **runs})["app"].build
    assert found({**files, **several})["app"].image == "ghcr.io/acme/shop:latest"
    assert found({**files, **tests})["app"].image == "ghcr.io/acme/shop:latest"
    assert found(files)["app"].image == "ghcr.io/acme/shop:latest"


def test_a_compose_file_in_a_folder_for_it_is_the_applications() -> None:
    files = {
        "package.json": EXPRESS,
        **SERVER,
        "docker/Dockerfile": "FROM node:22\nCOPY . .\nCMD node index.js\n",
        "docker/compose.yaml": BELOW + "  db:\n    image: postgres:${VERSION}\n",
        "docker/.env.example": "VERSION=17\n",
    }
    components = found(files)
    assert {name: c.root for name, c in components.items()} == {"shop": ".", "db": "."}
    assert (components["shop"].framework, components["db"].image) == ("express", "postgres:17")
    assert set(found({**files, "docker/compose.yaml": "services:\n  db:\n    image: postgres:15\n"})) == {"api"}
    broken = analyze(MemoryTree({**files, "docker/compose.yaml": BELOW.replace("..", "../..")}))
    assert [c.name for c in broken.components] == ["api"]
    assert "broken-manifest" in {warning.code for warning in broken.warnings}
    assert set(found({**files, "deploy/compose.yaml": BELOW})) == {"api"}, "two of them are for somebody who chooses"


def test_how_images_of_ones_own_are_made_may_stand_beside() -> None:
    files = {
        "apps/web/package.json": '{"scripts": {"build": "next build"}, "dependencies": {"next": "15"}}',
        "apps/mail/package.json": EXPRESS,
        "apps/mail/index.js": SERVER["index.js"],
        "docker/Dockerfile": "FROM node:22 AS web\nCOPY . .\nENTRYPOINT /init\nFROM node:22 AS mail\nCMD node mail\n",
        "docker/docker-compose.yml": "services:\n  web:\n    image: acme/all\n    ports: [3000:3000]\n",
        "docker/docker-compose.build.yml": "services:\n  web:\n"
        "    build: {context: .., dockerfile: docker/Dockerfile, target: web}\n",
    }
    web = found(files)["web"]
    assert (web.framework, web.start_command, web.build and web.build.target) == ("next", "/init", "web")


def test_the_code_may_be_what_is_mounted() -> None:
    compose = "services:\n  php:\n    build: docker/php\n    volumes: ['.:/app']\n    ports: [8000:8000]\n"
    files = {"compose.yaml": compose, "docker/php/Dockerfile": "FROM php:8.3-apache\n"}
    code = {"composer.json": '{"require": {"laravel/framework": "12"}}', "artisan": "", "public/index.php": "<?php"}
    php = found({**files, **code})["php"]
    assert (php.framework, php.root, php.build and php.build.context) == ("laravel", ".", "docker/php")
    assert found({"docker/php/Dockerfile": "FROM php:8.3-apache\n", **files})["php"].language == "php", "by its image"
    inside = compose.replace("'.:/app'", "'./apps:/apps'") + "    working_dir: /apps/shop\n"
    node = {
        "apps/shop/package.json": EXPRESS,
        "apps/shop/index.js": SERVER["index.js"],
        "apps/mail/go.mod": "module a",
    }
    assert found({**files, **node, "compose.yaml": inside})["php"].root == "apps/shop"


def test_where_a_context_is_of_several_programs_each_is_where_its_dockerfile_is() -> None:
    files = {
        "src/compose.yml": "services:\n  shop:\n    build: {context: ., dockerfile: Shop/Dockerfile}\n",
        "src/Shop/Dockerfile": "FROM sdk\nCOPY . .\nENTRYPOINT dotnet Shop.dll\n",
        "src/Shop/Shop.csproj": WEB,
        "src/Mail/Mail.csproj": WEB,
    }
    assert [(c.name, c.root, c.language) for c in found(files).values()] == [("shop", "src/Shop", "c#")]
    crate = {"crates/shop/Cargo.toml": '[package]\nname = "shop"\n', "crates/shop/src/main.rs": "fn main() {}"}
    inside = found({**crate, "crates/shop/src/Dockerfile": "FROM rust\nCOPY crates/shop crates/shop\nCMD ./shop\n"})
    assert [(c.name, c.root) for c in inside.values()] == [("shop", "crates/shop")]


def test_the_stage_for_release_is_built_where_the_last_one_is_for_something_else() -> None:
    text = "FROM node:22 AS release\nEXPOSE 3000\nCMD node index.js\nFROM node:22 AS upload\nEXPOSE 9000\nCMD x\n"
    api = found({"package.json": EXPRESS, **SERVER, "Dockerfile": text})["api"]
    assert ([p.port for p in api.ports], api.build and api.build.target) == ([3000], "release")
    for last in (
        "FROM release AS slim",
        "FROM nginx AS slim\nCOPY --from=release / /",
        "FROM nginx",
        "FROM x AS prod",
    ):
        changed = found(
            {"package.json": EXPRESS, **SERVER, "Dockerfile": text.replace("FROM node:22 AS upload", last)}
        )
        assert [c.build and c.build.target for c in changed.values()] == [None], last
    declared = found({"Dockerfile": text, **SERVER, "compose.yaml": "services:\n  a:\n    build: .\n"})["a"]
    assert [p.port for p in declared.ports] == [9000], "whoever declares a build without a target means the last one"


def test_pages_of_a_generator_stay_its_own_whatever_starts_them() -> None:
    site = {"hugo.yaml": "baseURL: /", "content/a.md": "", "package.json": '{"scripts": {"test": "true"}}'}
    compose = "services:\n  site:\n    build: .\n    command: server\n    ports: [1313:1313]\n"
    page = found({**site, "Dockerfile": "FROM acme/hugo\n", "compose.yaml": compose})["site"]
    assert (page.framework, [p.port for p in page.ports], page.command) == ("hugo", [1313], ("server",))


def test_a_worker_shares_an_image_but_not_its_port() -> None:
    docker = "FROM ruby\nCOPY . .\nEXPOSE 3000\nCMD bin/all\n"
    files = {"Gemfile": "gem 'rails'\n", "config/application.rb": "", "Dockerfile": docker}
    components = found({**files, "Procfile": "web: bin/rails server\njobs: bin/rails runner bin/jobs.rb\n"})
    assert {name: [p.port for p in c.ports] for name, c in components.items() if not c.image} == {
        "web": [3000],
        "jobs": [],
    }


def test_helpers_of_an_application_that_serves_do_not_stand_for_it() -> None:
    files = {"Gemfile": "gem 'rails'\ngem 'sidekiq'\n", "config/application.rb": ""}
    assert set(found({**files, "Procfile": "jobs: bundle exec sidekiq\n"})) == {"web", "jobs", "redis"}
    bot = {"requirements.txt": "pika\n", "bot.py": "import pika\nwhile True: pass\n"}
    assert set(found({**bot, "Procfile": "bot: python bot.py\n"})) == {"bot", "rabbitmq"}


def test_an_example_of_the_settings_is_what_everybody_copies() -> None:
    compose = "services:\n  web:\n    build: .\n    profiles: [web]\n    ports: ['${PORT}:${PORT}', '3000:3000']\n"
    files = {"compose.yaml": compose, "Dockerfile": "FROM node:22\nCMD node index.js\n", **SERVER}
    assert [p.port for p in found({**files, ".env.example": "COMPOSE_PROFILES=web\n"})["web"].ports] == [3000]
    nameless = {**files, "compose.yaml": compose.replace("[web]", "['${WEB_PROFILE:-}']")}
    assert [p.port for p in found({**nameless, ".env.docker": "PORT=3000\n"})["web"].ports] == [3000]
    ports = found({**files, ".env": "COMPOSE_PROFILES=web\n", ".env.example": "PORT=4000\n"})["web"].ports
    assert [p.port for p in ports] == [3000], "what is there already counts alone"


def test_an_example_of_a_missing_file_of_settings_counts_but_for_what_is_at_home() -> None:
    compose = "services:\n  web:\n    build: .\n    env_file: ./.env.dev\n"
    files = {"compose.yaml": compose, "Dockerfile": "FROM node:22\nCMD node index.js\n", **SERVER}
    sample = "HOSTS=localhost other\nMAIL=smtp://localhost:25\nSECRET_KEY=changeme\nDB=db\n"
    web = found({**files, ".env.dev-sample": sample})["web"]
    assert {v.name: v.value for v in web.env if v.name in ("HOSTS", "MAIL", "DB")} == {
        "HOSTS": "localhost other",
        "DB": "db",
    }
    assert "changeme" not in [v.value for v in web.env]


POM = """<project><artifactId>x</artifactId><parent><artifactId>spring-boot-starter-parent</artifactId></parent>
<dependencies><dependency><artifactId>spring-boot-starter-web</artifactId></dependency></dependencies></project>"""
MAIN = "@SpringBootApplication class App { public static void main(String[] a) {} }"
JAVA = {"pom.xml": POM, "src/main/java/App.java": MAIN}
NODE = {"package.json": '{"scripts": {"build": "tsc", "start": "node dist"}}', "src/index.ts": "http.listen(3000)"}
GO = {
    "go.mod": "module example.org/kiosk/v2\n",
    "main.go": 'package main\nfunc main() { http.ListenAndServe(":80", nil) }\n',
}


@pytest.mark.parametrize("declared", [{}, {"compose.yaml": "services: {x: {build: ., ports: ['80:8080']}}"}])
@pytest.mark.parametrize(
    ("program", "copy", "packed"),
    [
        (JAVA, "COPY target/*.jar app.jar", "target/*.jar"),
        (JAVA, "ARG JAR=build/libs/app.jar\nCOPY ${JAR} app.jar", "build/libs/app.jar"),
        (NODE, "COPY --chown=1 ./dist /app", "dist"),
    ],
)
def test_a_dockerfile_that_packs_what_no_clone_has_is_not_used(
    program: dict[str, str], copy: str, packed: str, declared: dict[str, str]
) -> None:
    """Guides have it like that: build by hand, then `docker build`."""
    dockerfile = {"Dockerfile": f'FROM base\n{copy}\nCMD ["run"]\n'}
    analysis = analyze(MemoryTree({**program, **dockerfile, **declared}))
    [found] = analysis.components
    assert found.build
    assert found.build.dockerfile_inline
    assert found.start_command != "run"
    [said] = [warning for warning in analysis.warnings if warning.code == "built-before"]
    assert f"packs {packed}," in said.message


def test_a_dockerfile_that_copies_pages_which_nobody_has_built_is_not_used() -> None:
    """Their server reads them from a folder that Git ignores."""
    server = {"server.js": "serve(read('./site/index.html')).listen(3000)", ".gitignore": "node_modules\n/site\n"}
    text = "FROM node\nCOPY . .\nRUN npm ci\nCMD node server.js\n"
    [found] = analyze(MemoryTree({**NODE, **server, "Dockerfile": text})).components
    assert found.build
    assert found.build.dockerfile_inline
    for built in ({"Dockerfile": text.replace("ci", "ci && npm run build")}, {"Dockerfile": text, "site/a.css": ""}):
        [found] = analyze(MemoryTree({**NODE, **server, **built})).components
        assert found.build
        assert found.build.dockerfile


@pytest.mark.parametrize(
    "files",
    [
        pytest.param({**NODE, "dist/index.js": "", "Dockerfile": "FROM x\nCOPY dist /\n"}, id="it is there"),
        pytest.param(
            {**NODE, "Dockerfile": "FROM x AS made\nFROM y\nCOPY --from=made /dist /dist\n"}, id="made by itself"
        ),
        pytest.param({"Dockerfile": "FROM x\nCOPY dist /\n"}, id="nothing else says how to build it"),
        pytest.param(
            {f"shop/{name}": text for name, text in NODE.items()}
            | {"shop/src/a.js": "", "shop/Dockerfile": "FROM x\nCOPY src ./src\n"},
            id="it is beside it",
        ),
    ],
)
def test_any_other_dockerfile_is_used(files: dict[str, str]) -> None:
    [found] = analyze(MemoryTree(files)).components
    assert found.build
    assert found.build.dockerfile in files


def test_what_is_built_instead_of_it_is_what_lies_beside_it() -> None:
    compose = "services: {till: {build: {context: ., dockerfile: shop/till/Dockerfile}}}"
    files = {f"shop/till/{name}": text for name, text in NODE.items()} | {"compose.yaml": compose}
    till = found({**files, "shop/till/Dockerfile": "FROM x\nCOPY packages-of-ours /p\nCOPY shop/till .\n"})["till"]
    assert till.root == "shop/till"


SERVER_IN_PART = {
    "server/package.json": EXPRESS,
    **{f"server/{name}": text for name, text in SERVER.items()},
    "server/Dockerfile": "FROM node:22\nCOPY . .\nCMD node index.js\n",
    "server/db.Dockerfile": "FROM mysql:8\n",
    "server/compose.yaml": "services:\n  api: {build: ., ports: ['3000:3000']}\n"
    "  data: {build: {context: ., dockerfile: db.Dockerfile}}\n",
    "pages/index.html": "<html></html>",
}


def test_a_compose_file_of_one_part_says_nothing_of_the_others() -> None:
    components = found(SERVER_IN_PART)
    assert set(components) == {"api", "data", "pages"}
    assert components["pages"].ports[0].publish == "auto"
    elsewhere = SERVER_IN_PART["server/compose.yaml"] + "networks: {default: {external: true}}\n"
    assert "server" in found({**SERVER_IN_PART, "server/compose.yaml": elsewhere}), "the rest of it is somewhere else"


def test_a_database_that_is_packed_beside_code_is_one() -> None:
    data = found(SERVER_IN_PART)["data"]
    assert (data.kind, data.language, data.ports[0].port) == ("database", None, 3306)


def test_what_an_image_sets_nobody_has_to_say() -> None:
    code = "if (!process.env.BASKET) throw Error()\nif (!process.env.TILL) throw Error()\n"
    files = {"package.json": EXPRESS, "index.js": code + SERVER["index.js"]}
    text = "FROM node:22\nENV BASKET=/kept/basket\nCOPY . .\nCMD node index.js\n"
    settings = {one.name: one.required for one in found({**files, "Dockerfile": text})["api"].env}
    assert settings["TILL"]
    assert not settings["BASKET"]


def test_health_is_asked_where_the_image_listens_not_where_the_code_would() -> None:
    code = "const app = require('express')()\napp.get('/healthz', (q, a) => a.send('ok'))\napp.listen(3000)\n"
    text = "FROM node:22\nCOPY . .\nEXPOSE 8081\nCMD node index.js\n"
    (component,) = found({"package.json": EXPRESS, "index.js": code, "Dockerfile": text}).values()
    assert component.health
    assert (component.health.path, component.health.port) == ("/healthz", 8081)


def test_the_dockerfile_that_compiles_takes_the_place_of_one_that_packs() -> None:
    """Releases are packed by a tool that has compiled before; who has only the sources uses the other one."""
    packs = {**GO, "Dockerfile": 'FROM alpine\nCOPY kiosk /usr/bin\nENTRYPOINT ["kiosk"]\n'}
    compiles = (
        "FROM golang AS builder\nCOPY . .\nRUN make\nFROM alpine\n"
        'COPY --from=builder /kiosk /usr/bin\nENTRYPOINT ["kiosk"]\n'
    )
    compose = {"compose.yaml": "services: {kiosk: {image: acme/kiosk, command: serve, ports: ['80:80']}}"}
    for declared in ({}, compose):
        [component] = found({**packs, **declared, "Dockerfile-build": compiles}).values()
        assert component.build
        assert component.build.dockerfile == "Dockerfile-build"
        assert component.name == ("kiosk" if declared else "api")


@pytest.mark.parametrize(
    ("copy", "copied"),
    [
        ("COPY --chown=1 kiosk /usr/bin/", "COPY --from=program --chown=1 /kiosk /usr/bin/"),
        ("COPY $TARGETPLATFORM/kiosk /k", "COPY --from=program /kiosk /k"),
        ("ADD ./kiosk /k", "COPY --from=program /kiosk /k"),
    ],
)
def test_a_program_that_a_release_packs_is_compiled_in_front(copy: str, copied: str) -> None:
    """The rest of the image is as its authors have it."""
    dockerfile = f'# as released\nARG BASE=alpine\nFROM $BASE\n{copy}\nCOPY settings /etc\nEXPOSE 90\nCMD ["kiosk"]\n'
    [component] = found({**GO, "Dockerfile": dockerfile, "settings/x.toml": ""}).values()
    assert component.build
    assert component.build.dockerfile_inline
    assert [port.port for port in component.ports] == [90]
    lines = component.build.dockerfile_inline.splitlines()
    assert lines[1] == "ARG BASE=alpine"
    assert lines.index("RUN mv /out/program /kiosk") < lines.index("FROM $BASE") < lines.index(copied)
    assert lines[-1] == 'CMD ["kiosk"]'


def test_what_a_release_packs_together_is_not_taken_apart() -> None:
    [component] = found({**GO, "Dockerfile": "FROM alpine\nCOPY kiosk main.go /\nCMD /kiosk\n"}).values()
    assert component.build
    assert "FROM busybox" in (component.build.dockerfile_inline or "")


@pytest.mark.parametrize("exposes", ["EXPOSE 9000\n", ""])
def test_php_behind_a_web_server_is_asked_for_no_page(exposes: str) -> None:
    """It speaks FastCGI, to which nothing that speaks HTTP gets an answer."""
    compose = "services:\n  app: {build: .}\n  web:\n    image: nginx\n    ports: ['80:80']\n"
    files = {
        "compose.yaml": compose,
        "Dockerfile": f"FROM php:8.3-fpm\nCOPY . .\n{exposes}",
        "public/index.php": "<?php",
    }
    app = found(files)["app"]
    assert [(port.port, port.protocol, port.publish) for port in app.ports] == [(9000, "tcp", "no")]
    assert app.health
    assert app.health.type == "tcp"


def test_processes_of_one_image_share_what_it_keeps() -> None:
    files = {
        "package.json": EXPRESS,
        **SERVER,
        "Dockerfile": "FROM node:22\nCOPY . /srv\nVOLUME /kept\nCMD node index.js\n",
        "Procfile": "web: node index.js\nworker: node index.js --work\n",
    }
    analysis = analyze(MemoryTree(files))
    kept = {
        component.name: [volume.owner_component for volume in component.volumes] for component in analysis.components
    }
    assert kept == {"web": [None], "worker": ["web"]}
    assert ("worker", "web") in [(edge.from_, edge.to) for edge in analysis.edges]


def test_images_in_which_somebody_only_builds_are_no_programs() -> None:
    serves = {"go.mod": "module a\n", "main.go": 'package main\nfunc main() { http.ListenAndServe(":80", nil) }\n'}
    files = {**serves, "Dockerfile": "FROM golang\nCMD a\n", "installer/tools.Dockerfile": "FROM debian\nRUN make\n"}
    assert roots(files) == ["."]


def test_the_way_in_which_the_authors_pack_a_program_counts_where_there_is_no_other() -> None:
    serves = {"go.mod": "module a\n", "main.go": 'package main\nfunc main() { http.ListenAndServe(":80", nil) }\n'}
    packs = "FROM golang\nCOPY go.mod main.go ./\nEXPOSE 5230\nCMD a\n"
    (web,) = found({**serves, "scripts/Dockerfile": packs}).values()
    assert (web.name, web.build and web.build.dockerfile) == ("api", "scripts/Dockerfile")
    (web,) = found({**serves, "scripts/Dockerfile": packs, "Dockerfile": "FROM golang\nCMD b\n"}).values()
    assert web.build
    assert web.build.dockerfile == "Dockerfile"


def test_pages_that_a_build_packs_into_a_server_are_no_program_of_their_own() -> None:
    plugin = "<build><plugins><plugin><artifactId>frontend-maven-plugin</artifactId></plugin></plugins></build>"
    needs = "<dependencies><dependency><artifactId>client</artifactId></dependency></dependencies>"
    files = {
        "pom.xml": "<project><modules><module>client</module><module>server</module></modules></project>",
        "client/pom.xml": f"<project><artifactId>client</artifactId>{plugin}</project>",
        "client/package.json": '{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "5"}}',
        "client/index.html": PAGE,
        "server/pom.xml": f"<project><artifactId>server</artifactId>{needs}</project>",
        "server/src/main/java/App.java": "class App { public static void main(String[] a) { port(80); } }",
    }
    assert roots(files) == ["server"]


def test_scripts_of_an_image_are_no_program() -> None:
    serves = {"go.mod": "module a\n", "main.go": 'package main\nfunc main() { http.ListenAndServe(":80", nil) }\n'}
    packs = "ARG VERSION\nFROM debian:${VERSION}\nCOPY run.sh /\nCMD /run.sh\n"
    assert roots(
        {**serves, "install/docker/Dockerfile": packs, "install/docker/run.sh": "exec java -jar a.jar\n"}
    ) == ["."]


def test_an_empty_dockerfile_keeps_no_program_from_being_built() -> None:
    code = {"package.json": '{"scripts": {"start": "node a.js"}}', "a.js": "listen(3000)", "Dockerfile": ""}
    files = {f"api/{name}": text for name, text in code.items()}
    [api] = analyze(MemoryTree({**files, "compose.yaml": "services: {}"})).components
    assert api.build
    assert api.build.dockerfile_inline
