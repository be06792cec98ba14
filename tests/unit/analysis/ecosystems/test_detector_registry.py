"""Each detector in the catalog, run on a minimal project in its language."""

import json
from dataclasses import dataclass, field

import pytest

from iarnet.analysis.base import ProjectProfile
from iarnet.analysis.ecosystems.detector_registry import ECOSYSTEMS
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from tests.unit.analysis.ecosystems.detection import env_values, evidence_for, first_port, optional_env, try_detect


@dataclass(frozen=True)
class SampleProject:
    """A sample project. `expected` is its language, framework, kind, start command and port."""

    files: dict[str, str]
    expected: tuple[str, str | None, str, str, int | None]
    base: str = ""
    env_names: frozenset[str] = field(default_factory=frozenset)


CARGO = '[package]\nname = "shop"\n\n[dependencies]\n'
CSPROJ = (
    '<Project Sdk="Microsoft.NET.Sdk{}"><PropertyGroup><TargetFramework>net8.0</TargetFramework>{}</PropertyGroup>'
    "{}</Project>"
)
PROJECTS = {
    "rust-axum": SampleProject(
        {
            "Cargo.toml": CARGO + 'axum = "0.7"\n',
            "src/main.rs": 'fn main() {\n  TcpListener::bind("0.0.0.0:3210").await;\n  env::var("TOKEN");\n}\n',
            "rust-toolchain.toml": '[toolchain]\nchannel = "1.75.0"\n',
        },
        ("rust", "axum", "api", "./shop", 3210),
        "rust:1.75-slim-bookworm",
        frozenset({"TOKEN"}),
    ),
    "rust-rocket": SampleProject(
        {"Cargo.toml": CARGO + 'rocket = "0.5"\n', "src/main.rs": "#[launch]\nfn rocket() -> _ {}\n"},
        ("rust", "rocket", "api", "./shop", 8000),
    ),
    "rust-with-config-file": SampleProject(
        {
            "Cargo.toml": '[package]\nname = "shop"\n[dependencies]\nactix-web = "4"\nconfig = "0.15"\n',
            "src/main.rs": "fn main() { HttpServer::new(app).listen(listener) }\n",
            "configuration/base.yaml": "application:\n  host: 0.0.0.0\n  port: 8003\ndatabase:\n  port: 5432\n",
        },
        ("rust", "actix", "api", "./shop", 8003),
        "rust:1",
    ),
    "rust-with-several-binaries": SampleProject(
        {
            "Cargo.toml": '[package]\nname = "shop"\ndefault-run = "two"\n',
            "src/bin/one.rs": "fn main() {}\n",
            "src/bin/two.rs": "fn main() {\n  loop {}\n}\n",
        },
        ("rust", None, "worker", "./two", None),
    ),
    "rails": SampleProject(
        {"Gemfile": "ruby '3.2.1'\ngem 'rails', '~> 7'\ngem 'pg'\n", "config.ru": "run Rails.application\n"},
        ("ruby", "rails", "web", "bundle exec rails server -b 0.0.0.0 -p ${PORT:-3000}", 3000),
        "ruby:3.2-slim",
    ),
    "sinatra": SampleProject(
        {"Gemfile": "gem 'sinatra'\n", "app.rb": "require 'sinatra'\nset :port, 5055\nENV['TOKEN']\n"},
        ("ruby", "sinatra", "api", "bundle exec ruby app.rb -o 0.0.0.0 -p ${PORT:-4567}", 4567),
        "ruby:3.3-slim",
        frozenset({"TOKEN"}),
    ),
    "sidekiq": SampleProject(
        {"Gemfile": "gem 'sidekiq'\n"}, ("ruby", "sidekiq", "worker", "bundle exec sidekiq", None)
    ),
    "ruby-script": SampleProject({"app.rb": "puts 1\n"}, ("ruby", None, "job", "ruby app.rb", None)),
    "laravel": SampleProject(
        {
            "composer.json": '{"require": {"php": "^8.2", "laravel/framework": "^11"}}',
            "artisan": "",
            "public/index.php": "<?php env('MAIL_FROM');\n",
            "package.json": '{"devDependencies": {"vite": "5"}, "scripts": {"build": "vite build"}}',
        },
        ("php", "laravel", "web", "apache2-foreground", 8080),
        "php:8.2-apache",
        frozenset({"MAIL_FROM"}),
    ),
    "wordpress": SampleProject(
        {"index.php": "<?php\n", "wp-load.php": "<?php\n"},
        ("php", "wordpress", "web", "apache2-foreground", 8080),
        "php:8.3-apache",
    ),
    "slim": SampleProject(
        {"composer.json": '{"require": {"slim/slim": "4"}}', "public/index.php": "<?php\n"},
        ("php", "slim", "api", "apache2-foreground", 8080),
    ),
    "aspnet": SampleProject(
        {
            "Api.csproj": CSPROJ.format(".Web", "", ""),
            "Program.cs": 'var app = WebApplication.CreateBuilder(args).Build();\napp.MapGet("/health", () => 1);\n'
            'Environment.GetEnvironmentVariable("TOKEN");\n',
        },
        ("c#", "aspnetcore", "api", "dotnet Api.dll", 8080),
        "mcr.microsoft.com/dotnet/aspnet:8.0",
        frozenset({"TOKEN"}),
    ),
    "fsharp-console": SampleProject(
        {"Run.fsproj": CSPROJ.format("", "<OutputType>Exe</OutputType>", ""), "Program.fs": "[<EntryPoint>]\n"},
        ("f#", None, "job", "dotnet Run.dll", None),
        "mcr.microsoft.com/dotnet/runtime:8.0",
    ),
    "phoenix": SampleProject(
        {
            "mix.exs": 'def project, do: [app: :shop, elixir: "~> 1.15"]\n'
            'defp deps, do: [\n    {:phoenix, "~> 1.7"},\n',
            "config/runtime.exs": 'System.get_env("SECRET_KEY_BASE")\nurl: [host: h, port: 443],\n'
            "http: [ip: {0}, port: 4100]\n",
        },
        ("elixir", "phoenix", "web", "./bin/shop start", 4100),
        "elixir:1.15-slim",
        frozenset({"SECRET_KEY_BASE"}),
    ),
    "deno-task": SampleProject(
        {
            "deno.jsonc": '{ // tasks\n "tasks": {"start": "deno run -A dev.ts",} }',
            "main.ts": "Deno.serve({ port: 8001 }, h);\n",
        },
        ("typescript", None, "api", "deno run -A dev.ts", 8001),
        "denoland/deno:2",
    ),
    "deno-without-configuration": SampleProject(
        {"main.ts": 'import * as o from "https://deno.land/x/cowsay/mod.ts";\n'},
        ("typescript", None, "job", "deno run --allow-all main.ts", None),
    ),
    "cmake": SampleProject(
        {
            "CMakeLists.txt": "project(shop CXX)\nadd_executable(${PROJECT_NAME} main.cc)\n",
            "main.cc": "int main() { htons(9001); }\n",
        },
        ("c++", None, "api", "./shop", 9001),
    ),
    "meson": SampleProject(
        {"meson.build": "executable('shop', ['main.c'])\n", "main.c": "int main() { return 0; }\n"},
        ("c", None, "job", "./shop", None),
    ),
    "gleam": SampleProject({"gleam.toml": 'name = "shop"\n'}, ("gleam", None, "job", "./entrypoint.sh run", None)),
    "vapor": SampleProject(
        {"Package.swift": '.package(url: "https://github.com/vapor/vapor.git")\n.executableTarget(name: "Run")\n'},
        ("swift", "vapor", "api", "./Run", 8080),
    ),
    "crystal": SampleProject(
        {"shard.yml": "name: x\ntargets:\n  shop:\n    main: a.cr\n"}, ("crystal", None, "job", "./shop", None)
    ),
    "clojure": SampleProject(
        {"project.clj": '(defproject shop "1")\n'}, ("clojure", None, "job", "java -jar app.jar", None)
    ),
    "shell": SampleProject(
        {"start.sh": "#!/usr/bin/env bash\necho 1\n"}, ("shell", None, "job", "bash start.sh", None)
    ),
    "war": SampleProject(
        {"pom.xml": "<project><packaging>war</packaging><artifactId>wildfly-x</artifactId></project>"},
        ("java", "wildfly", "web", "/opt/jboss/wildfly/bin/standalone.sh -b 0.0.0.0", 8080),
        "quay.io/wildfly/wildfly",
    ),
    "bun": SampleProject(
        {
            "package.json": '{"module": "index.ts"}',
            "bun.lockb": "",
            "index.ts": "Bun.serve({ port: 3111 })",
            "tsconfig.json": "{}",
        },
        ("typescript", None, "api", "bun index.ts", 3111),
    ),
    "pnpm-with-json5": SampleProject(
        {
            "package.json5": "{ name: 'x', // five\n scripts: {start: \"node a.js\"}, }".replace("'x'", '"x"'),
            "pnpm-lock.yaml": "",
        },
        ("javascript", None, "worker", "pnpm run start", None),
    ),
    "fasthtml": SampleProject(
        {"requirements.txt": "python-fasthtml\n", "main.py": "from fasthtml.common import *\napp, rt = fast_app()\n"},
        ("python", "fasthtml", "web", "uvicorn main:app --host 0.0.0.0 --port 8000", 8000),
    ),
}


def first_runnable_profile(files: dict[str, str]) -> ProjectProfile:
    return next(profile for ecosystem in ECOSYSTEMS if (profile := try_detect(ecosystem, files)) and profile.runnable)


@pytest.mark.parametrize("name", PROJECTS)
def test_detects_language_framework_and_start_command(name: str) -> None:
    project = PROJECTS[name]
    profile = first_runnable_profile(project.files)
    actual = (profile.language, profile.framework, profile.kind, profile.start_command, first_port(profile))
    assert actual == project.expected
    assert project.base in (profile.generated_dockerfile or "")
    assert project.env_names <= optional_env(profile) | env_values(profile).keys()


@pytest.mark.parametrize("name", PROJECTS)
def test_all_evidence_refers_to_project_files(name: str) -> None:
    project = PROJECTS[name]
    profile = first_runnable_profile(project.files)
    assert evidence_for(profile, "start_command")[0] == profile.start_command
    assert {c.file for c in profile.evidence} <= project.files.keys()


def test_libraries_are_not_run() -> None:
    library = {"Cargo.toml": '[package]\nname = "x"\n', "src/lib.rs": ""}
    assert not [p for ecosystem in ECOSYSTEMS if (p := try_detect(ecosystem, library)) and p.runnable]
    tests = {"T.csproj": CSPROJ.format("", "<OutputType>Exe</OutputType>", '<PackageReference Include="xunit"/>')}
    assert not [p for ecosystem in ECOSYSTEMS if (p := try_detect(ecosystem, tests)) and p.runnable]


def test_dotnet_build_context_includes_referenced_projects() -> None:
    files = {
        "src/Api/Api.csproj": CSPROJ.format(".Web", "", r'<ProjectReference Include="..\Lib\Lib.csproj"/>'),
        "src/Lib/Lib.csproj": CSPROJ.format("", "", ""),
        "src/Api/Program.cs": "WebApplication.CreateBuilder(args);\n",
    }
    profile = next(p for ecosystem in ECOSYSTEMS if (p := try_detect(ecosystem, files, "src/Api")) and p.runnable)
    assert profile.context == "src"
    assert '"publish", "Api/Api.csproj"' in (profile.generated_dockerfile or "")


def test_cargo_feature_selects_the_database_driver() -> None:
    cargo = CARGO + 'sqlx = { version = "0.7", features = ["postgres", "runtime-tokio"] }\n'
    profile = first_runnable_profile({"Cargo.toml": cargo, "src/main.rs": "fn main() {}"})
    assert "postgres" in profile.dependencies


def test_misspelled_rust_channel_uses_its_version_number() -> None:
    files = {"Cargo.toml": CARGO, "src/main.rs": "fn main() {}", "rust-toolchain.toml": "toolchain.channel = '1.75x'"}
    assert "FROM rust:1.75-" in (first_runnable_profile(files).generated_dockerfile or "")


def test_crate_named_like_its_dependency() -> None:
    cargo = CARGO.replace("shop", "rocket") + 'rocket = "0.5"\n'
    profile = first_runnable_profile({"Cargo.toml": cargo, "src/main.rs": "fn main() {}"})
    assert "--manifest-path Cargo.toml --bin rocket " in (profile.generated_dockerfile or "")


@pytest.mark.parametrize(
    ("gemfile", "cached"),
    [
        ('gem "sinatra"\n', True),
        ('ruby file: ".ruby-version"\ngem "sinatra"\n', True),
        ('gem "a", path: "a"\n', False),
    ],
)
def test_gem_layer_is_cached_unless_gemfile_needs_sources(gemfile: str, cached: bool) -> None:
    dockerfile = (
        first_runnable_profile(
            {"Gemfile": gemfile, ".ruby-version": "3.3.1", "app.rb": "require 'sinatra'"}
        ).generated_dockerfile
        or ""
    )
    assert (dockerfile.index('"bundle", "install"') < dockerfile.index("COPY . .")) == cached
    assert ('COPY ["Gemfile", ".ruby-version", "./"]' in dockerfile) == cached


def test_php_installs_extensions_of_locked_packages() -> None:
    locked = {
        "packages": [
            {"name": "a/pictures", "require": {"php": "^8", "ext-gd": "*"}, "suggest": {"ext-redis": "a cache"}},
            {"name": "a/polyfill", "provide": {"ext-uuid": "*"}},
        ],
        "packages-dev": [{"name": "a/tests", "require": {"ext-xdebug": "*"}}],
    }
    files = {
        "index.php": "<?php",
        "composer.json": '{"require": {"ext-SimpleXML": "*", "ext-intl": "*"}}',
        "composer.lock": json.dumps(locked, indent=4),
    }
    web = analyze(InMemorySourceTree(files)).components[0]
    assert web.build
    assert 'RUN ["docker-php-ext-install", "gd", "intl"]' in (web.build.dockerfile_inline or "")


@pytest.mark.parametrize(
    ("manifest", "packages", "version"),
    [
        ({"php": "^8.1"}, [], "8.1"),
        ({"php": "8.5.*"}, [], "8.5"),
        ({"php": ">=7.4"}, [], "8.3"),
        ({"php": "^8.2"}, [{"require": {"php": ">=8.4.1"}}, {"require": {"php": "^7.4 || ^8.0"}}], "8.4"),
        ({}, [{"require": {"php": "~8.4.0 || ~8.5.0"}}], "8.4"),
        ({}, [], "8.3"),
    ],
)
def test_php_version_satisfies_locked_packages(
    manifest: dict[str, str], packages: list[dict[str, dict[str, str]]], version: str
) -> None:
    files = {
        "index.php": "<?php",
        "composer.json": json.dumps({"require": manifest}),
        "composer.lock": json.dumps({"packages": packages}, indent=4),
    }
    web = analyze(InMemorySourceTree(files)).components[0]
    assert web.build
    assert (web.build.dockerfile_inline or "").startswith(f"FROM php:{version}-apache\n")


def test_vendored_php_packages_are_not_installed() -> None:
    files = {"index.php": "<?php", "composer.json": '{"config": {"vendor-dir": "inc/vendor"}}'}
    [web] = analyze(InMemorySourceTree(files)).components
    assert web.build
    assert "composer" in (web.build.dockerfile_inline or "")
    [web] = analyze(InMemorySourceTree({**files, "inc/vendor/autoload.php": "<?php"})).components
    assert web.build
    assert "composer" not in (web.build.dockerfile_inline or "")


@pytest.mark.parametrize(
    ("manifest", "ignored", "script"),
    [
        ({"scripts": {"build": "vite build"}}, "", "build"),
        ({"scripts": {"prod": "mix --production", "watch": "mix"}}, "/public/js\n", "prod"),
        ({"scripts": {"build": "encore production"}}, "vendor/\n/public/build/\n", "build"),
        ({"scripts": {"prod": "mix --production"}}, "/public/hot\n/public/storage\n", ""),
        ({"scripts": {"prod": "mix"}, "devDependencies": {"laravel-mix": "^5.0.1"}}, "/public/js\n", ""),
        ({"scripts": {"watch": "webpack"}}, "/public/js\n", ""),
    ],
)
def test_builds_php_assets_that_are_not_committed(manifest: dict[str, object], ignored: str, script: str) -> None:
    files = {"public/index.php": "<?php", "package.json": json.dumps(manifest), ".gitignore": ignored}
    [web] = analyze(InMemorySourceTree({**files, "composer.json": "{}"})).components
    assert web.build
    assert ('RUN ["npm", "run"' in (web.build.dockerfile_inline or "")) == bool(script)
    assert f'RUN ["npm", "run", "{script}"]' in (web.build.dockerfile_inline or "") or not script
