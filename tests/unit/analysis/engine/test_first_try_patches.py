"""Changes to the user's source are listed, and can be turned off."""

import json
import subprocess
from pathlib import Path

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.yaml_export import export_iarnet_yaml
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.component import Component


def go_server(setup: str, address: str = "*listen") -> dict[str, str]:
    main = (
        f'package main\n\nimport "net/http"\n\nfunc main() {{\n\t{setup}\n\thttp.ListenAndServe({address}, nil)\n}}\n'
    )
    return {"go.mod": "module example.test/hi\n\ngo 1.21\n", "main.go": main}


def package(*dependencies: str, **scripts: str) -> str:
    return json.dumps({"scripts": scripts, "dependencies": dict.fromkeys(dependencies, "5")})


def analyze_files(files: dict[str, str]) -> Analysis:
    return analyze(InMemorySourceTree(files))


def set_rewrite_source(analysis: Analysis, name: str, value: str) -> Analysis:
    return apply_overrides(analysis, AppOverrides(values={f"{name}.rewrite_source": value}))


def list_instructions(component: Component) -> list[str]:
    assert component.build
    return [line for line in (component.build.dockerfile_inline or "").split("\n") if not line.startswith("#")]


GO_FLAG = go_server('listen := flag.String("listen", "localhost:8080", "where to listen")')
EXPRESS = {"package.json": package("express", start="node a.js")}
SERVER = "require('express')().listen(4001)\n"


def test_go_flag_default_is_rewritten_visibly() -> None:
    """Case go-flag-loopback."""
    analysis = analyze_files(GO_FLAG)
    [warning] = analysis.warnings
    assert (warning.code, warning.severity, warning.file, warning.line) == ("source-rewrite", "info", "main.go", 6)
    assert 'replaces `"localhost:8080"` with `"0.0.0.0:8080"`' in warning.message
    name = analysis.components[0].name
    assert f"--set {name}.rewrite_source=false" in warning.message
    [warning] = set_rewrite_source(analysis, name, "false").warnings
    assert (warning.code, warning.severity, warning.line) == ("source-rewrite-off", "warning", 6)
    assert "listens on localhost only" in warning.message


@pytest.mark.parametrize(
    "files",
    [
        GO_FLAG,
        go_server('flag.StringVar(&cfg.Addr, "a", "127.0.0.1:8080", "")', "cfg.Addr"),
        go_server('const address = "localhost:8080"', "address"),
        go_server('host := flag.String("h", "localhost", "")\n\taddr := fmt.Sprintf("%s:%d", *host, 8080)', "addr"),
        EXPRESS | {"a.js": "const host = process.env.BIND_TO || 'localhost'\nrequire('express')().listen(80, host)"},
        {
            "requirements.txt": "aiohttp",
            "main.py": "from aiohttp import web\nHOST = '127.0.0.1'\napp = web.Application()\n"
            "web.run_app(app, host=HOST, port=80)",
        },
    ],
)
def test_bind_address_is_rewritten_where_it_is_defined(files: dict[str, str], tmp_path: Path) -> None:
    [component] = analyze_files(files).components
    [rewrite] = component.rewrites
    (tmp_path / rewrite.file).write_text(files[rewrite.file])
    [step] = [line for line in list_instructions(component) if rewrite.step in line]
    subprocess.run(json.loads(step.removeprefix("RUN ")), cwd=tmp_path, check=True)
    expected = files[rewrite.file].replace("localhost", "0.0.0.0").replace("127.0.0.1", "0.0.0.0")
    assert (tmp_path / rewrite.file).read_text() == expected == files[rewrite.file].replace(rewrite.old, rewrite.new)


@pytest.mark.parametrize(
    "files",
    [
        GO_FLAG | {"Procfile": "web: ./hi -listen :8080"},
        go_server('dbHost := "localhost"\n\tlisten := flag.String("listen", ":8080", "")'),
        EXPRESS | {"a.js": "const host = 'localhost'\nrequire('express')().listen(80, () => console.log(host))"},
    ],
)
def test_unused_localhost_is_left_alone(files: dict[str, str]) -> None:
    analysis = analyze_files(files)
    assert not analysis.components[0].rewrites
    assert "loopback" not in [warning.code for warning in analysis.warnings]


def test_own_dockerfile_gets_a_warning() -> None:
    analysis = analyze_files(GO_FLAG | {"Dockerfile": "FROM golang\nCOPY . .\nCMD go run .\n"})
    assert [(warning.code, warning.line) for warning in analysis.warnings] == [("loopback", 6)]


KINDS = {
    "bind address": (GO_FLAG, "main.go", '"localhost:8080"', "sed"),
    "database host": (
        {"index.php": "<?php\n$db = new mysqli('localhost', 'root', 'hunter2', 'shop');"},
        *("index.php", "localhost", '"sed"'),
    ),
    "service address": (
        {f"{name}/package.json": EXPRESS["package.json"] for name in ("a", "b")}
        | {"a/a.js": SERVER.replace("4001", "4000") + "fetch('http://localhost:4001')", "b/a.js": SERVER},
        *("a/a.js", "localhost:4001", "sed"),
    ),
    "API URL of a site": (
        {
            "client/package.json": package("vite", build="vite build"),
            "client/index.html": "",
            "client/src/api.js": "fetch('http://localhost:4001/goods')",
            "server/package.json": EXPRESS["package.json"],
            "server/a.js": SERVER,
        },
        *("client/src/api.js", "http://localhost:4001", "sub_filter"),
    ),
    "public URL of Next.js": (
        {
            "package.json": package("next", build="next build"),
            "pages/index.js": "process.env.NEXT_PUBLIC_APP_URL || 'http://localhost:3000'",
        },
        *(".next/static", "http://localhost:3000", "sed"),
    ),
    "migration in a build script": (
        {"package.json": package("next", "prisma", build="KEY=hunter2 true && prisma migrate deploy && next build")},
        *("package.json", "KEY=hunter2 true && prisma migrate deploy && next build", "npm pkg set"),
    ),
    "SvelteKit variables": (
        {
            "package.json": package("@sveltejs/kit", "@sveltejs/adapter-auto", build="vite build"),
            "src/hooks.server.js": "import { TOKEN } from '$env/static/private'",
        },
        *("src", "$env/static/private", "sed"),
    ),
    "Astro adapter": (
        {
            "package.json": package("astro", build="astro build"),
            "astro.config.mjs": "export default { output: 'server', adapter: vercel() }",
        },
        *("astro.config.*", "adapter: vercel", "@astrojs/node"),
    ),
    "sample configuration": (
        {"index.php": "<?php", "config-dist.php": "", "README.md": "Copy config-dist.php to config.php"},
        *("config.php", "", "RUN cp"),
    ),
    "miscased path": ({"index.php": "<?php include 'Head.php';", "head.php": ""}, "Head.php", "", "ln -s"),
}


@pytest.mark.parametrize(("files", "file", "old", "command"), KINDS.values(), ids=KINDS)
def test_each_rewrite_is_listed_and_reversible(files: dict[str, str], file: str, old: str, command: str) -> None:
    analysis = analyze_files(files)
    [component] = [each for each in analysis.components if each.rewrites]
    assert [(rewrite.file, rewrite.old) for rewrite in component.rewrites] == [(file, old)]
    [listed] = [warning for warning in analysis.warnings if warning.code == "source-rewrite"]
    assert listed.file == file
    assert "hunter2" not in listed.message
    assert any(command in line for line in list_instructions(component))

    off = set_rewrite_source(analysis, component.name, "false")
    [unchanged] = [each for each in off.components if each.rewrites]
    assert not any(command in line for line in list_instructions(unchanged))
    assert any(line.startswith("CMD ") for line in list_instructions(unchanged))
    assert [warning.code for warning in off.warnings if "rewrite" in warning.code] == ["source-rewrite-off"]
    assert set_rewrite_source(off, component.name, "true").components == analysis.components


def test_rails_initializer_is_listed_and_reversible() -> None:
    files = {"Gemfile": "gem 'rails'", "config/environments/production.rb": "  config.force_ssl = true\n"}
    analysis = analyze_files(files | {"Dockerfile": "FROM ruby\nWORKDIR /app\nEXPOSE 3000\nCMD rails server\n"})
    [web] = analysis.components
    assert [(each.old, each.new) for each in web.rewrites] == [
        ("config.force_ssl = true", "config.force_ssl = false")
    ]
    assert [file.name for file in web.files] == ["iarnet.rb"]
    assert set_rewrite_source(analysis, web.name, "false").components[0].files == ()


def test_setting_in_iarnet_yaml_is_read_exported_and_overridden() -> None:
    analysis = analyze_files(GO_FLAG | {"iarnet.yaml": "components: {hi: {root: ., rewrite_source: false}}"})
    assert [warning.code for warning in analysis.warnings] == ["source-rewrite-off"]
    assert not any("sed" in line for line in list_instructions(analysis.components[0]))
    assert "rewrite_source: false" in export_iarnet_yaml(analysis, AppOverrides())[0]
    assert any("sed" in line for line in list_instructions(set_rewrite_source(analysis, "hi", "true").components[0]))


def test_prebuilt_image_has_no_rewrites() -> None:
    analysis = analyze_files(GO_FLAG)
    changed = apply_overrides(analysis, AppOverrides(values={f"{analysis.components[0].name}.image": "nginx"}))
    assert (changed.components[0].rewrites, changed.warnings) == ((), ())
