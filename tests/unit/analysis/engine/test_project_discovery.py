"""Discovery of projects in different repository layouts."""

import json

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

WEB = '<Project Sdk="Microsoft.NET.Sdk.Web" />'
SERVER = {"index.js": "require('http').createServer().listen(3000)\n"}
PAGE = '<script type="module" src="/src/main.ts"></script>'
EXPRESS = '{"scripts": {"start": "node index.js"}, "dependencies": {"express": "4"}}'


def components_by_name(files: dict[str, str]) -> dict[str, Component]:
    return {component.name: component for component in analyze(InMemorySourceTree(files)).components}


def roots(files: dict[str, str]) -> list[str]:
    return sorted(component.root for component in components_by_name(files).values())


def test_finds_deeply_nested_manifests() -> None:
    files = {
        "src/Services/Basket/Basket.API/Basket.API.csproj": WEB,
        "src/Services/Orders/Command/Worker/Worker.csproj": WEB,
        "src/Services/Stock/Command/Worker/Worker.csproj": WEB,
    }
    assert set(components_by_name(files)) == {"basket-api", "worker", "command-worker"}


@pytest.mark.parametrize(
    "directory", ["end-to-end-tests", "Shop.UnitTests", ".github/checks", "e2e-app", "packaging/deb"]
)
def test_skips_development_directories(directory: str) -> None:
    files = {"api/package.json": EXPRESS, **{f"api/{name}": text for name, text in SERVER.items()}}
    assert roots({**files, f"{directory}/package.json": EXPRESS, f"{directory}/index.js": SERVER["index.js"]}) == [
        "api"
    ]


def test_finds_project_next_to_database_dockerfile() -> None:
    go = "module a\n\nrequire github.com/lib/pq v1.10.0\n"
    code = 'package main\nfunc main() { http.ListenAndServe(":80", nil) }\n'
    components = components_by_name({"go.mod": go, "main.go": code, "Dockerfile": "FROM postgres:15\nCOPY a.sql /\n"})
    assert {name: component.kind for name, component in components.items()} == {"api": "api", "postgres": "database"}


def test_skips_mobile_app() -> None:
    phone = {
        "phone/pubspec.yaml": "name: till\ndependencies:\n  flutter:\n    sdk: flutter\n",
        "phone/lib/main.dart": "",
    }
    assert roots({"till/package.json": EXPRESS, "till/index.js": SERVER["index.js"], **phone}) == ["till"]


def test_name_that_only_contains_test_is_not_skipped() -> None:
    files = {"contest/package.json": EXPRESS, "contest/index.js": SERVER["index.js"], "api/package.json": EXPRESS}
    assert "contest" in roots({**files, "api/index.js": SERVER["index.js"]})


def test_keeps_workspace_root_that_is_an_application() -> None:
    files = {
        "package.json": '{"scripts": {"start": "node .output/server/index.mjs"}, "devDependencies": {"nuxt": "3"}}',
        "pnpm-workspace.yaml": "packages:\n  - proxy\n",
        "proxy/package.json": EXPRESS,
        "proxy/index.js": SERVER["index.js"],
    }
    assert roots(files) == [".", "proxy"]


def test_pnpm_settings_alone_are_not_a_workspace() -> None:
    kit = '{"devDependencies": {"@sveltejs/kit": "2", "@sveltejs/adapter-node": "5"}}'
    files = {"package.json": kit, "pnpm-workspace.yaml": "onlyBuiltDependencies:\n  - esbuild\n"}
    assert components_by_name(files)["web"].framework == "sveltekit"


def test_vite_library_is_not_a_site() -> None:
    vite = '{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "5"}}'
    site = {"apps/web/package.json": vite, "apps/web/index.html": "<div id=app>"}
    parts = {"packages/ui/package.json": vite, "packages/ui/index.html": PAGE, "packages/log/package.json": vite}
    config = {"packages/ui/vite.config.ts": "export default { build: { lib: { entry: 'a.ts' } } }"}
    top = {"package.json": '{"workspaces": ["apps/*", "packages/*"]}'}
    assert roots({**top, **site, **parts, **config}) == ["apps/web"]


def test_frontend_in_server_directory_is_part_of_the_server() -> None:
    pom = "<project><dependencies><dependency><groupId>org.springframework.boot</groupId>"
    pom += "<artifactId>spring-boot-starter-web</artifactId></dependency></dependencies></project>"
    files = {
        "pom.xml": pom,
        "src/main/java/App.java": "class App { public static void main(String[] a) {} }",
        "package.json": '{"dependencies": {"@angular/core": "18"}, "scripts": {"build": "ng build"}}',
        "src/main/webapp/package.json": '{"devDependencies": {"vite": "5"}}',
        "src/main/webapp/index.html": "",
    }
    assert [(c.language, c.framework) for c in components_by_name(files).values()] == [("java", "spring-boot")]


def test_dependencies_in_parent_directory_give_one_component() -> None:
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


def test_css_watcher_is_not_a_component() -> None:
    scripts = {"start": "npm run dev", "dev": "cross-env NODE_ENV=development tailwindcss -i a.css -o b.css -w"}
    files = {"api/package.json": EXPRESS, "api/index.js": SERVER["index.js"]}
    assert roots({**files, "theme_src/package.json": json.dumps({"scripts": scripts})}) == ["api"]


def test_browser_scripts_of_another_project_are_not_a_component() -> None:
    pages = {"assets_src/package.json": '{"main": "dist/a.js"}', "assets_src/dist/a.js": "document.title = 'a'"}
    assert roots({**pages, "web.py": "import flask\napp = flask.Flask('a')", "requirements.txt": "flask"}) == ["."]
    assert roots(pages) == ["assets_src"]


def test_start_command_selects_the_ecosystem() -> None:
    go = {"go.mod": "module example.org/shop\n", "main.go": "package main\nfunc main() {\n for {\n }\n}\n"}
    both = {**go, "package.json": '{"private": true}'}

    def language(**more: str) -> str | None:
        return next(iter(components_by_name({**both, **more}).values())).language

    assert language(Dockerfile='FROM alpine\nCMD ["/app/start.sh"]\n') == "go"
    assert language(Procfile="web: node tools.js\n") == "javascript"


@pytest.mark.parametrize(
    "dockerfile",
    [
        "FROM eclipse-temurin:17\nARG ARTIFACT\nCOPY ${ARTIFACT}.jar app.jar\n",
        "ARG GO=GIVE_A_VERSION\nFROM golang:$GO\nCOPY . .\nRUN make\n",
    ],
)
def test_skips_parameterized_dockerfile(dockerfile: str) -> None:
    files = {
        "docker/Dockerfile": dockerfile,
        "api/package.json": EXPRESS,
        "api/index.js": SERVER["index.js"],
    }
    analysis = analyze(InMemorySourceTree(files))
    assert [component.root for component in analysis.components] == ["api"]
    assert "dockerfile-needs-arguments" in {warning.code for warning in analysis.warnings}


def test_generates_dockerfile_if_image_has_no_command() -> None:
    """Its default command is the language's REPL, which exits at once. A declared command makes it usable."""
    files = {**SERVER, "package.json": EXPRESS, "Dockerfile": "FROM node:20\nWORKDIR /srv\nCOPY . .\n"}
    compose = "services:\n  shop:\n    build: .\n    ports: [3000:3000]\n"
    for more in ({}, {"compose.yaml": compose}):
        [component] = components_by_name({**files, **more}).values()
        assert component.build is not None
        assert (component.build.dockerfile, component.start_command) == (None, "npm run start")
    [component] = components_by_name({**files, "compose.yaml": f"{compose}    command: node index.js\n"}).values()
    assert component.build is not None
    assert component.build.dockerfile == "Dockerfile"


def test_third_party_tool_image_gets_no_project_facts() -> None:
    packages = '{"scripts": {"start": "node index.js"}, "dependencies": {"express": "4", "pg": "8"}}'
    compose = "services:\n  shop:\n    build: .\n  mails:\n    build: {context: ., dockerfile: mails.Dockerfile}\n"
    files = {**SERVER, "package.json": packages, "compose.yaml": compose + "    ports: [1080:1080]\n"}
    files |= {"Dockerfile": "FROM node:20\nCOPY . .\nCMD node index.js\n"}
    components = components_by_name(files | {"mails.Dockerfile": "FROM node:20\nRUN npm i -g mails\nCMD mails\n"})
    assert (components["mails"].framework, components["mails"].env) == (None, ())
    assert components["shop"].framework == "express"


def test_database_image_without_project_files_is_a_database() -> None:
    """This holds although it is built from the project's directory and has its own command."""
    database = "    build: {context: ., dockerfile: db/Dockerfile}\n    command: mongod --quiet\n"
    manifest = '{"scripts": {"start": "node index.js"}, "dependencies": {"mongoose": "8"}}'
    files = {**SERVER, "package.json": manifest, "Dockerfile": "FROM node:20\nCOPY . .\nCMD node index.js\n"}
    files |= {"db/Dockerfile": "FROM mongo:7\nENTRYPOINT mongod --replSet rs0\n"}
    components = components_by_name(files | {"compose.yaml": f"services:\n  shop:\n    build: .\n  db:\n{database}"})
    assert {name: component.kind for name, component in components.items()} == {"shop": "api", "db": "database"}


def test_infers_build_context() -> None:
    def context(path: str, text: str, **more: str) -> str:
        files = {path: text, "src/Shop/Shop.csproj": WEB, "src/Shared/Shared.cs": "", **more}
        return next(c.build.context for c in components_by_name(files).values() if c.build)

    work = 'FROM sdk AS build\nCOPY . .\nWORKDIR "/src/Shop"\nRUN dotnet publish\n'
    assert context("src/Shop/Dockerfile", work) == "."
    named = "FROM sdk\nCOPY Shop/Shop.csproj Shop/\nCOPY Shared/ Shared/\nCOPY . .\n"
    assert context("src/Shop/Dockerfile", named) == "src"
    assert context("src/Shop/Dockerfile", "FROM sdk\nCOPY . .\n") == "src/Shop"


def test_dockerfile_elsewhere_belongs_to_the_project_it_copies() -> None:
    program = {"package.json": EXPRESS, **SERVER}
    one = components_by_name(
        {**program, "other/Dockerfile": "FROM node:22\nCOPY package.json index.js ./\nEXPOSE 3000\n"}
    )
    assert [(c.root, c.framework) for c in one.values()] == [(".", "express")]
    packaging = {"packaging/deb/Dockerfile": "FROM debian\nCOPY package.json index.js ./\nCMD make\n"}
    assert components_by_name({**program, **packaging})["api"].build.dockerfile is None  # type: ignore[union-attr]


def test_base_image_variants_give_one_component() -> None:
    text = "FROM node:22\nCOPY . .\nEXPOSE 3000\nCMD node index.js\n"
    docker = {f"docker/{name}.Dockerfile": text for name in ("alpine", "default", "edge-ubuntu")}
    components = components_by_name({"package.json": EXPRESS, **SERVER, **docker})
    assert [c.build.dockerfile for c in components.values() if c.build] == ["docker/default.Dockerfile"]


def test_start_command_selects_workspace_member() -> None:
    files = {
        "package.json": '{"workspaces": ["apps/*"]}',
        "apps/shop/package.json": EXPRESS,
        "apps/shop/index.js": SERVER["index.js"],
        "apps/mail/package.json": '{"scripts": {"start": "node index.js"}, "dependencies": {"koa": "2"}}',
        "apps/mail/index.js": "require('koa')().listen(3001)",
        "Dockerfile": "FROM node:22\nCOPY . .\nCMD npx turbo run start --filter=@acme/shop\n",
    }
    assert {c.framework for c in components_by_name(files).values()} == {"express"}


def test_skips_unbuildable_process() -> None:
    files = {"package.json": EXPRESS, **SERVER, "parts/live/Procfile": "web: run --it\n"}
    analysis = analyze(InMemorySourceTree(files))
    assert [component.root for component in analysis.components] == ["."]
    assert "not-buildable" in {warning.code for warning in analysis.warnings}


def test_drops_edges_of_skipped_example() -> None:
    files = {"package.json": EXPRESS, **SERVER, "examples/queue/Procfile": "release: migrate\nweb: serve\n"}
    analysis = analyze(InMemorySourceTree(files))
    assert [component.root for component in analysis.components] == ["."]
    assert analysis.edges == ()


def test_builds_image_that_belongs_to_the_repository() -> None:
    compose = (
        "services:\n  app:\n    image: ghcr.io/acme/umami:1\n    ports: [3000:3000]\n  db:\n    image: postgres:15\n"
    )
    program = {"package.json": '{"name": "umami", "scripts": {"start": "node index.js"}}', **SERVER}
    components = components_by_name({**program, "compose.yaml": compose})
    assert set(components) == {"app", "db"}
    assert (components["app"].image, components["app"].root) == (None, ".")
    assert components_by_name({**program, "compose.yaml": compose.replace("umami", "other")})["app"].image
    python = {"setup.py": "setup(\n    name='umami',\n)", "web.py": "import flask\napp = flask.Flask('a')"}
    assert components_by_name({**python, "compose.yaml": compose})["app"].build


def test_image_named_in_app_json_uses_the_only_dockerfile() -> None:
    compose = "services:\n  app:\n    image: acme/kiosk\n    ports: [3000:3000]\n"
    packed = {"apps/web/Dockerfile": "FROM node:22\nCOPY . .\nCMD node index.js\n", "apps/web/package.json": EXPRESS}
    components = components_by_name({**packed, "app.json": '{"name": "kiosk"}', "compose.yaml": compose})
    assert components["app"].root == "apps/web"


def test_builds_image_that_the_readme_builds() -> None:
    compose = "services:\n  app:\n    image: counter:latest\n    ports: [3000:3000]\n"
    files = {"shop/package.json": EXPRESS, "shop/index.js": SERVER["index.js"], "compose.yaml": compose}
    assert components_by_name(files)["app"].image == "counter:latest"
    assert components_by_name({**files, "README.md": "    docker build -t counter ./shop\n"})["app"].root == "shop"


BELOW = "services:\n  shop:\n    build: {context: .., dockerfile: docker/Dockerfile}\n    ports: [3000:3000]\n"


def test_builds_image_that_ci_pushes() -> None:
    compose = "services: {app: {image: 'ghcr.io/acme/shop:latest', ports: ['3000:3000']}}"
    files = {"compose.yaml": compose, "package.json": EXPRESS, **SERVER}
    pushes = {".github/workflows/build.yaml": "tags: |\n  acme/shop:latest\n  ghcr.io/acme/shop:latest\n"}
    several = {".github/workflows/build.yaml": "images: acme/shop\nimages: acme/other\n"}
    tests = {".github/workflows/test.yaml": "services: {shop: {image: 'ghcr.io/acme/shop:1'}}\n"}
    assert components_by_name({**files, **pushes})["app"].build
    runs = {".github/workflows/test.yaml": "run: |\n  docker run -d --name mail acme/mail:latest\n"}
    assert components_by_name({**files, **pushes, **runs})["app"].build
    assert components_by_name({**files, **several})["app"].image == "ghcr.io/acme/shop:latest"
    assert components_by_name({**files, **tests})["app"].image == "ghcr.io/acme/shop:latest"
    assert components_by_name(files)["app"].image == "ghcr.io/acme/shop:latest"


def test_uses_compose_file_in_deployment_directory() -> None:
    files = {
        "package.json": EXPRESS,
        **SERVER,
        "docker/Dockerfile": "FROM node:22\nCOPY . .\nCMD node index.js\n",
        "docker/compose.yaml": BELOW + "  db:\n    image: postgres:${VERSION}\n",
        "docker/.env.example": "VERSION=17\n",
    }
    components = components_by_name(files)
    assert {name: c.root for name, c in components.items()} == {"shop": ".", "db": "."}
    assert (components["shop"].framework, components["db"].image) == ("express", "postgres:17")
    assert set(
        components_by_name({**files, "docker/compose.yaml": "services:\n  db:\n    image: postgres:15\n"})
    ) == {"api"}
    broken = analyze(InMemorySourceTree({**files, "docker/compose.yaml": BELOW.replace("..", "../..")}))
    assert [c.name for c in broken.components] == ["api"]
    assert "broken-manifest" in {warning.code for warning in broken.warnings}
    assert set(components_by_name({**files, "deploy/compose.yaml": BELOW})) == {"api"}, (
        "two Compose files are ambiguous"
    )


def test_reads_build_from_sibling_compose_file() -> None:
    files = {
        "apps/web/package.json": '{"scripts": {"build": "next build"}, "dependencies": {"next": "15"}}',
        "apps/mail/package.json": EXPRESS,
        "apps/mail/index.js": SERVER["index.js"],
        "docker/Dockerfile": "FROM node:22 AS web\nCOPY . .\nENTRYPOINT /init\nFROM node:22 AS mail\nCMD node mail\n",
        "docker/docker-compose.yml": "services:\n  web:\n    image: acme/all\n    ports: [3000:3000]\n",
        "docker/docker-compose.build.yml": "services:\n  web:\n"
        "    build: {context: .., dockerfile: docker/Dockerfile, target: web}\n",
    }
    web = components_by_name(files)["web"]
    assert (web.framework, web.start_command, web.build and web.build.target) == ("next", "/init", "web")


def test_detects_bind_mounted_project() -> None:
    compose = "services:\n  php:\n    build: docker/php\n    volumes: ['.:/app']\n    ports: [8000:8000]\n"
    files = {"compose.yaml": compose, "docker/php/Dockerfile": "FROM php:8.3-apache\n"}
    code = {"composer.json": '{"require": {"laravel/framework": "12"}}', "artisan": "", "public/index.php": "<?php"}
    php = components_by_name({**files, **code})["php"]
    assert (php.framework, php.root, php.build and php.build.context) == ("laravel", ".", "docker/php")
    assert components_by_name({"docker/php/Dockerfile": "FROM php:8.3-apache\n", **files})["php"].language == "php", (
        "inferred from the base image"
    )
    inside = compose.replace("'.:/app'", "'./apps:/apps'") + "    working_dir: /apps/shop\n"
    node = {
        "apps/shop/package.json": EXPRESS,
        "apps/shop/index.js": SERVER["index.js"],
        "apps/mail/go.mod": "module a",
    }
    assert components_by_name({**files, **node, "compose.yaml": inside})["php"].root == "apps/shop"


def test_shared_context_uses_dockerfile_directory_as_root() -> None:
    files = {
        "src/compose.yml": "services:\n  shop:\n    build: {context: ., dockerfile: Shop/Dockerfile}\n",
        "src/Shop/Dockerfile": "FROM sdk\nCOPY . .\nENTRYPOINT dotnet Shop.dll\n",
        "src/Shop/Shop.csproj": WEB,
        "src/Mail/Mail.csproj": WEB,
    }
    assert [(c.name, c.root, c.language) for c in components_by_name(files).values()] == [("shop", "src/Shop", "c#")]
    crate = {"crates/shop/Cargo.toml": '[package]\nname = "shop"\n', "crates/shop/src/main.rs": "fn main() {}"}
    inside = components_by_name(
        {**crate, "crates/shop/src/Dockerfile": "FROM rust\nCOPY crates/shop crates/shop\nCMD ./shop\n"}
    )
    assert [(c.name, c.root) for c in inside.values()] == [("shop", "crates/shop")]


def test_builds_release_stage_if_last_stage_is_unrelated() -> None:
    text = "FROM node:22 AS release\nEXPOSE 3000\nCMD node index.js\nFROM node:22 AS upload\nEXPOSE 9000\nCMD x\n"
    api = components_by_name({"package.json": EXPRESS, **SERVER, "Dockerfile": text})["api"]
    assert ([p.port for p in api.ports], api.build and api.build.target) == ([3000], "release")
    for last in (
        "FROM release AS slim",
        "FROM nginx AS slim\nCOPY --from=release / /",
        "FROM nginx",
        "FROM x AS prod",
    ):
        changed = components_by_name(
            {"package.json": EXPRESS, **SERVER, "Dockerfile": text.replace("FROM node:22 AS upload", last)}
        )
        assert [c.build and c.build.target for c in changed.values()] == [None], last
    declared = components_by_name({"Dockerfile": text, **SERVER, "compose.yaml": "services:\n  a:\n    build: .\n"})[
        "a"
    ]
    assert [p.port for p in declared.ports] == [9000], "a declared build without a target uses the last stage"


def test_site_generator_is_detected_with_any_command() -> None:
    site = {"hugo.yaml": "baseURL: /", "content/a.md": "", "package.json": '{"scripts": {"test": "true"}}'}
    compose = "services:\n  site:\n    build: .\n    command: server\n    ports: [1313:1313]\n"
    page = components_by_name({**site, "Dockerfile": "FROM acme/hugo\n", "compose.yaml": compose})["site"]
    assert (page.framework, [p.port for p in page.ports], page.command) == ("hugo", [1313], ("server",))


def test_a_worker_shares_an_image_but_not_its_port() -> None:
    docker = "FROM ruby\nCOPY . .\nEXPOSE 3000\nCMD bin/all\n"
    files = {"Gemfile": "gem 'rails'\n", "config/application.rb": "", "Dockerfile": docker}
    components = components_by_name(
        {**files, "Procfile": "web: bin/rails server\njobs: bin/rails runner bin/jobs.rb\n"}
    )
    assert {name: [p.port for p in c.ports] for name, c in components.items() if not c.image} == {
        "web": [3000],
        "jobs": [],
    }


def test_procfile_with_only_workers_keeps_the_web_process() -> None:
    files = {"Gemfile": "gem 'rails'\ngem 'sidekiq'\n", "config/application.rb": ""}
    assert set(components_by_name({**files, "Procfile": "jobs: bundle exec sidekiq\n"})) == {"web", "jobs", "redis"}
    bot = {"requirements.txt": "pika\n", "bot.py": "import pika\nwhile True: pass\n"}
    assert set(components_by_name({**bot, "Procfile": "bot: python bot.py\n"})) == {"bot", "rabbitmq"}


def test_env_example_substitutes_for_missing_env() -> None:
    compose = "services:\n  web:\n    build: .\n    profiles: [web]\n    ports: ['${PORT}:${PORT}', '3000:3000']\n"
    files = {"compose.yaml": compose, "Dockerfile": "FROM node:22\nCMD node index.js\n", **SERVER}
    assert [p.port for p in components_by_name({**files, ".env.example": "COMPOSE_PROFILES=web\n"})["web"].ports] == [
        3000
    ]
    nameless = {**files, "compose.yaml": compose.replace("[web]", "['${WEB_PROFILE:-}']")}
    assert [p.port for p in components_by_name({**nameless, ".env.docker": "PORT=3000\n"})["web"].ports] == [3000]
    ports = components_by_name({**files, ".env": "COMPOSE_PROFILES=web\n", ".env.example": "PORT=4000\n"})[
        "web"
    ].ports
    assert [p.port for p in ports] == [3000], "an existing .env takes precedence over the example"


def test_missing_env_file_uses_example_except_localhost_values() -> None:
    compose = "services:\n  web:\n    build: .\n    env_file: ./.env.dev\n"
    files = {"compose.yaml": compose, "Dockerfile": "FROM node:22\nCMD node index.js\n", **SERVER}
    sample = "HOSTS=localhost other\nMAIL=smtp://localhost:25\nSECRET_KEY=changeme\nDB=db\n"
    web = components_by_name({**files, ".env.dev-sample": sample})["web"]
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
def test_skips_dockerfile_that_copies_missing_artifact(
    program: dict[str, str], copy: str, packed: str, declared: dict[str, str]
) -> None:
    """Tutorials often build by hand and then run `docker build`."""
    dockerfile = {"Dockerfile": f'FROM base\n{copy}\nCMD ["run"]\n'}
    analysis = analyze(InMemorySourceTree({**program, **dockerfile, **declared}))
    [found] = analysis.components
    assert found.build
    assert found.build.dockerfile_inline
    assert found.start_command != "run"
    [warning] = [warning for warning in analysis.warnings if warning.code == "prebuilt-artifact"]
    assert f"copies {packed}," in warning.message


def test_skips_dockerfile_that_needs_unbuilt_assets() -> None:
    """The server reads the assets from a Git-ignored directory."""
    server = {"server.js": "serve(read('./site/index.html')).listen(3000)", ".gitignore": "node_modules\n/site\n"}
    text = "FROM node\nCOPY . .\nRUN npm ci\nCMD node server.js\n"
    [found] = analyze(InMemorySourceTree({**NODE, **server, "Dockerfile": text})).components
    assert found.build
    assert found.build.dockerfile_inline
    for built in ({"Dockerfile": text.replace("ci", "ci && npm run build")}, {"Dockerfile": text, "site/a.css": ""}):
        [found] = analyze(InMemorySourceTree({**NODE, **server, **built})).components
        assert found.build
        assert found.build.dockerfile


@pytest.mark.parametrize(
    "files",
    [
        pytest.param(
            {**NODE, "dist/index.js": "", "Dockerfile": "FROM x\nCOPY dist /\n"}, id="artifact is committed"
        ),
        pytest.param(
            {**NODE, "Dockerfile": "FROM x AS made\nFROM y\nCOPY --from=made /dist /dist\n"},
            id="artifact is built in an earlier stage",
        ),
        pytest.param({"Dockerfile": "FROM x\nCOPY dist /\n"}, id="no other way to build"),
        pytest.param(
            {f"shop/{name}": text for name, text in NODE.items()}
            | {"shop/src/a.js": "", "shop/Dockerfile": "FROM x\nCOPY src ./src\n"},
            id="sources are next to the Dockerfile",
        ),
    ],
)
def test_any_other_dockerfile_is_used(files: dict[str, str]) -> None:
    [found] = analyze(InMemorySourceTree(files)).components
    assert found.build
    assert found.build.dockerfile in files


def test_replacement_build_uses_dockerfile_directory() -> None:
    compose = "services: {till: {build: {context: ., dockerfile: shop/till/Dockerfile}}}"
    files = {f"shop/till/{name}": text for name, text in NODE.items()} | {"compose.yaml": compose}
    till = components_by_name(
        {**files, "shop/till/Dockerfile": "FROM x\nCOPY packages-of-ours /p\nCOPY shop/till .\n"}
    )["till"]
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


def test_compose_in_subdirectory_does_not_hide_other_projects() -> None:
    components = components_by_name(SERVER_IN_PART)
    assert set(components) == {"api", "data", "pages"}
    assert components["pages"].ports[0].publish == "auto"
    elsewhere = SERVER_IN_PART["server/compose.yaml"] + "networks: {default: {external: true}}\n"
    assert "server" in components_by_name({**SERVER_IN_PART, "server/compose.yaml": elsewhere}), (
        "an external network means that the file is incomplete"
    )


def test_database_dockerfile_next_to_code_is_a_database() -> None:
    data = components_by_name(SERVER_IN_PART)["data"]
    assert (data.kind, data.language, data.ports[0].port) == ("database", None, 3306)


def test_variable_set_by_image_is_not_required() -> None:
    code = "if (!process.env.BASKET) throw Error()\nif (!process.env.TILL) throw Error()\n"
    files = {"package.json": EXPRESS, "index.js": code + SERVER["index.js"]}
    text = "FROM node:22\nENV BASKET=/kept/basket\nCOPY . .\nCMD node index.js\n"
    required = {one.name: one.required for one in components_by_name({**files, "Dockerfile": text})["api"].env}
    assert required["TILL"]
    assert not required["BASKET"]


def test_health_check_uses_exposed_port() -> None:
    code = "const app = require('express')()\napp.get('/healthz', (q, a) => a.send('ok'))\napp.listen(3000)\n"
    text = "FROM node:22\nCOPY . .\nEXPOSE 8081\nCMD node index.js\n"
    (component,) = components_by_name({"package.json": EXPRESS, "index.js": code, "Dockerfile": text}).values()
    assert component.health
    assert (component.health.path, component.health.port) == ("/healthz", 8081)


def test_prefers_dockerfile_that_compiles() -> None:
    """The release Dockerfile expects a prebuilt binary; building from source needs the other one."""
    packs = {**GO, "Dockerfile": 'FROM alpine\nCOPY kiosk /usr/bin\nENTRYPOINT ["kiosk"]\n'}
    compiles = (
        "FROM golang AS builder\nCOPY . .\nRUN make\nFROM alpine\n"
        'COPY --from=builder /kiosk /usr/bin\nENTRYPOINT ["kiosk"]\n'
    )
    compose = {"compose.yaml": "services: {kiosk: {image: acme/kiosk, command: serve, ports: ['80:80']}}"}
    for declared in ({}, compose):
        [component] = components_by_name({**packs, **declared, "Dockerfile-build": compiles}).values()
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
def test_prepends_compile_stage_for_prebuilt_binary(copy: str, copied: str) -> None:
    """The rest of the Dockerfile is unchanged."""
    dockerfile = f'# as released\nARG BASE=alpine\nFROM $BASE\n{copy}\nCOPY settings /etc\nEXPOSE 90\nCMD ["kiosk"]\n'
    [component] = components_by_name({**GO, "Dockerfile": dockerfile, "settings/x.toml": ""}).values()
    assert component.build
    assert component.build.dockerfile_inline
    assert [port.port for port in component.ports] == [90]
    lines = component.build.dockerfile_inline.splitlines()
    assert lines[1] == "ARG BASE=alpine"
    assert lines.index("RUN mv /out/program /kiosk") < lines.index("FROM $BASE") < lines.index(copied)
    assert lines[-1] == 'CMD ["kiosk"]'


def test_generates_dockerfile_if_binary_is_copied_with_other_files() -> None:
    [component] = components_by_name({**GO, "Dockerfile": "FROM alpine\nCOPY kiosk main.go /\nCMD /kiosk\n"}).values()
    assert component.build
    assert "FROM busybox" in (component.build.dockerfile_inline or "")


@pytest.mark.parametrize("exposes", ["EXPOSE 9000\n", ""])
def test_php_fpm_gets_tcp_health_check(exposes: str) -> None:
    """PHP-FPM speaks FastCGI and does not answer HTTP requests."""
    compose = "services:\n  app: {build: .}\n  web:\n    image: nginx\n    ports: ['80:80']\n"
    files = {
        "compose.yaml": compose,
        "Dockerfile": f"FROM php:8.3-fpm\nCOPY . .\n{exposes}",
        "public/index.php": "<?php",
    }
    app = components_by_name(files)["app"]
    assert [(port.port, port.protocol, port.publish) for port in app.ports] == [(9000, "tcp", "no")]
    assert app.health
    assert app.health.type == "tcp"


def test_processes_of_one_image_share_its_volumes() -> None:
    files = {
        "package.json": EXPRESS,
        **SERVER,
        "Dockerfile": "FROM node:22\nCOPY . /srv\nVOLUME /kept\nCMD node index.js\n",
        "Procfile": "web: node index.js\nworker: node index.js --work\n",
    }
    analysis = analyze(InMemorySourceTree(files))
    owners = {
        component.name: [volume.owner_component for volume in component.volumes] for component in analysis.components
    }
    assert owners == {"web": [None], "worker": ["web"]}
    assert ("worker", "web") in [(edge.from_, edge.to) for edge in analysis.edges]


def test_skips_build_only_images() -> None:
    serves = {"go.mod": "module a\n", "main.go": 'package main\nfunc main() { http.ListenAndServe(":80", nil) }\n'}
    files = {**serves, "Dockerfile": "FROM golang\nCMD a\n", "installer/tools.Dockerfile": "FROM debian\nRUN make\n"}
    assert roots(files) == ["."]


def test_uses_auxiliary_dockerfile_if_there_is_no_other() -> None:
    serves = {"go.mod": "module a\n", "main.go": 'package main\nfunc main() { http.ListenAndServe(":80", nil) }\n'}
    packs = "FROM golang\nCOPY go.mod main.go ./\nEXPOSE 5230\nCMD a\n"
    (web,) = components_by_name({**serves, "scripts/Dockerfile": packs}).values()
    assert (web.name, web.build and web.build.dockerfile) == ("api", "scripts/Dockerfile")
    (web,) = components_by_name(
        {**serves, "scripts/Dockerfile": packs, "Dockerfile": "FROM golang\nCMD b\n"}
    ).values()
    assert web.build
    assert web.build.dockerfile == "Dockerfile"


def test_frontend_bundled_into_server_is_not_a_component() -> None:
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


def test_image_scripts_are_not_a_component() -> None:
    serves = {"go.mod": "module a\n", "main.go": 'package main\nfunc main() { http.ListenAndServe(":80", nil) }\n'}
    packs = "ARG VERSION\nFROM debian:${VERSION}\nCOPY run.sh /\nCMD /run.sh\n"
    assert roots(
        {**serves, "install/docker/Dockerfile": packs, "install/docker/run.sh": "exec java -jar a.jar\n"}
    ) == ["."]


def test_ignores_empty_dockerfile() -> None:
    code = {"package.json": '{"scripts": {"start": "node a.js"}}', "a.js": "listen(3000)", "Dockerfile": ""}
    files = {f"api/{name}": text for name, text in code.items()}
    [api] = analyze(InMemorySourceTree({**files, "compose.yaml": "services: {}"})).components
    assert api.build
    assert api.build.dockerfile_inline
