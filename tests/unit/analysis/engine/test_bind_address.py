"""Programs that only listen to their own machine."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.analysis import Analysis

GO = 'package main\n\nfunc main() {\n\thttp.ListenAndServe("localhost:8080", nil)\n}\n'


def run(files: dict[str, str]) -> Analysis:
    return analyze(MemoryTree(files))


def test_in_a_generated_image_they_listen_to_everybody() -> None:
    analysis = run({"till/go.mod": "module a\n", "till/main.go": GO})
    [api] = analysis.components
    assert api.build
    lines = (api.build.dockerfile_inline or "").split("\n")
    at = lines.index("COPY . .")
    assert lines[at + 1] == r"""RUN ["sed", "-i", "4s/127\\.0\\.0\\.1\\|localhost/0.0.0.0/", "./main.go"]"""
    assert [(warning.code, warning.severity) for warning in analysis.warnings] == [("loopback", "info")]


def test_in_an_image_of_their_own_nothing_is_changed() -> None:
    files = {"go.mod": "module a\n", "main.go": GO, "Dockerfile": "FROM golang\nCOPY . .\nCMD go run .\n"}
    assert [warning.severity for warning in run(files).warnings] == ["warning"]


def test_where_no_host_is_said_it_is_added() -> None:
    main = "NestFactory.createMicroservice(App, {\n  transport: Transport.TCP,\n  options: { port: 4001 },\n});"
    files = {"package.json": '{"scripts": {"start": "nest start"}, "dependencies": {"@nestjs/core": "1"}}'}
    [users] = run(files | {"src/main.ts": main}).components
    assert users.build
    assert r"""RUN ["sed", "-i", "3s/\\bport\\b/host: '0.0.0.0', port/", "./src/main.ts"]""" in (
        users.build.dockerfile_inline or ""
    )


@pytest.mark.parametrize("hosts", ["[]", "['shop.example.com']", "(\n    'shop.example.com',\n)"])
def test_django_answers_under_every_name_that_leads_to_it(hosts: str) -> None:
    files = {
        "requirements.txt": "django",
        "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
        "shop/settings.py": f"DEBUG = True\nALLOWED_HOSTS = {hosts}\n",
    }
    analysis = analyze(MemoryTree(files))
    build = analysis.components[0].build
    assert build
    assert """RUN ["sed", "-i", "2s/= *[[(]/&'*', /", "./shop/settings.py"]""" in (build.dockerfile_inline or "")
    assert [(warning.code, warning.severity) for warning in analysis.warnings] == [("hosts", "info")]
