"""Reading of the configuration files of Railpack, Railway, Nixpacks, Fly.io and Heroku."""

import pytest

from iarnet.analysis.declarations.paas_configs import PaasConfigReader
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.repo_files import CachedRepoFiles
from iarnet.models.analysis import Analysis
from iarnet.models.component import Component

PYTHON = {"requirements.txt": "flask\n", "web.py": "import flask\napp = flask.Flask('a')\n"}


def analyze_files(files: dict[str, str]) -> Analysis:
    return analyze(InMemorySourceTree({**PYTHON, **files}))


def only_component(files: dict[str, str]) -> Component:
    analysis = analyze_files(files)
    assert len(analysis.components) == 1
    return analysis.components[0]


@pytest.mark.parametrize(
    "files",
    [
        {"railpack.json": '{\n // how\n "deploy": {"startCommand": "gunicorn web:app --bind :7001"},\n}'},
        {"railway.json": '{"deploy": {"startCommand": "gunicorn web:app --bind :7001"}}'},
        {"railway.toml": '[deploy]\nstartCommand = "gunicorn web:app --bind :7001"\n'},
        {"nixpacks.toml": '[start]\ncmd = "gunicorn web:app --bind :7001"\n'},
    ],
)
def test_a_declared_start_command_wins_over_a_guess(files: dict[str, str]) -> None:
    component = only_component(files)
    assert (component.start_command, component.framework) == ("gunicorn web:app --bind :7001", "flask")
    assert [port.port for port in component.ports] == [7001]


def test_fly_toml_declares_processes_port_and_variables() -> None:
    text = '[env]\nMODE = "live"\n\n[processes]\nweb = "python web.py"\nmail = "python web.py mail"\n\n'
    analysis = analyze_files({"fly.toml": text + "[http_service]\ninternal_port = 7002\n"})
    web, mail = sorted(analysis.components, key=lambda component: component.name, reverse=True)
    assert (web.name, web.kind, web.ports[0].port) == ("web", "web", 7002)
    assert (mail.name, mail.kind, mail.start_command) == ("mail", "worker", "python web.py mail")
    assert {variable.name: variable.value for variable in web.env}["MODE"] == "live"
    evidence = next(e for e in analysis.evidence if e.fact == "mail.start_command")
    assert (evidence.file, evidence.line, evidence.detector) == ("fly.toml", 6, "platforms")


def test_fly_toml_declares_volumes() -> None:
    text = '[mounts]\nsource = "shop_data"\ndestination = "/kept"\n\n[http_service]\ninternal_port = 7003\n'
    component = only_component({"fly.toml": text, "Dockerfile": "FROM python\nCOPY . .\nCMD python web.py\n"})
    assert [(volume.name, volume.path) for volume in component.volumes] == [("shop-data", "/kept")]
    assert [port.port for port in component.ports] == [7003]
    assert component.build
    assert component.build.dockerfile == "Dockerfile"


def test_paas_config_takes_precedence_over_procfile() -> None:
    analysis = analyze_files({"railway.json": '{"deploy": {"startCommand": "a"}}', "Procfile": "web: b\nmail: c\n"})
    assert {c.name: c.start_command for c in analysis.components} == {"web": "a", "mail": "c"}


def test_heroku_yml_declares_start_command() -> None:
    component = only_component({"heroku.yml": "build:\n  docker:\n    web: Dockerfile\nrun:\n  web: python web.py\n"})
    assert component.start_command == "python web.py"


@pytest.mark.parametrize("text", ["{", "[[[", "[]", '{"deploy": 1}', '{"deploy": {"startCommand": 7}}', "\0"])
def test_invalid_file_declares_no_components(text: str) -> None:
    for name in ("railpack.json", "railway.toml", "fly.toml", "heroku.yml"):
        declaration = PaasConfigReader().read(CachedRepoFiles(InMemorySourceTree({name: text})))
        assert declaration is None or not declaration.components
