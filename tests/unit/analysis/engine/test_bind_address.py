"""Servers that bind to localhost only or accept only certain hosts."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.analysis import Analysis

GO = 'package main\n\nfunc main() {\n\thttp.ListenAndServe("localhost:8080", nil)\n}\n'


def analyze_files(files: dict[str, str]) -> Analysis:
    return analyze(InMemorySourceTree(files))


def test_generated_image_binds_all_interfaces() -> None:
    analysis = analyze_files({"till/go.mod": "module a\n", "till/main.go": GO})
    [api] = analysis.components
    assert api.build
    lines = (api.build.dockerfile_inline or "").split("\n")
    at = lines.index("COPY . .")
    assert lines[at + 1] == r"""RUN ["sed", "-i", "4s/\"localhost:8080\"/\"0.0.0.0:8080\"/g", "./main.go"]"""
    assert [(warning.code, warning.severity) for warning in analysis.warnings] == [("source-rewrite", "info")]


def test_repository_dockerfile_is_not_patched() -> None:
    files = {"go.mod": "module a\n", "main.go": GO, "Dockerfile": "FROM golang\nCOPY . .\nCMD go run .\n"}
    assert [warning.severity for warning in analyze_files(files).warnings] == ["warning"]


def test_adds_missing_host_option() -> None:
    main = "NestFactory.createMicroservice(App, {\n  transport: Transport.TCP,\n  options: { port: 4001 },\n});"
    files = {"package.json": '{"scripts": {"start": "nest start"}, "dependencies": {"@nestjs/core": "1"}}'}
    [users] = analyze_files(files | {"src/main.ts": main}).components
    assert users.build
    assert r"""RUN ["sed", "-i", "3s/\\bport:/host: '0.0.0.0', port:/g", "./src/main.ts"]""" in (
        users.build.dockerfile_inline or ""
    )


@pytest.mark.parametrize("hosts", ["[]", "['shop.example.com']", "(\n    'shop.example.com',\n)"])
def test_django_allows_all_hosts(hosts: str) -> None:
    files = {
        "requirements.txt": "django",
        "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
        "shop/settings.py": f"DEBUG = False\nALLOWED_HOSTS = {hosts}\n",
    }
    analysis = analyze(InMemorySourceTree(files))
    build = analysis.components[0].build
    assert build
    [rewrite] = analysis.components[0].rewrites
    assert (rewrite.line, rewrite.old, rewrite.new) == (2, f"ALLOWED_HOSTS = {hosts[0]}", f"{rewrite.old}'*', ")
    assert f'RUN ["sed", "-i", {rewrite.step}, "./shop/settings.py"]' in (build.dockerfile_inline or "")
    assert [(warning.code, warning.severity) for warning in analysis.warnings] == [("source-rewrite", "info")]
