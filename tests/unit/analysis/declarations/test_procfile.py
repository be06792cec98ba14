"""Reading of Procfiles."""

import pytest

from iarnet.analysis.declarations.procfile import ProcfileReader
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.repo_files import CachedRepoFiles


def test_every_process_is_a_component_except_the_release_command() -> None:
    text = "# all of it\nweb: gunicorn app:app --port $PORT\nworker: celery -A app worker\nrelease: ./migrate\n???\n"
    declaration = ProcfileReader().read(CachedRepoFiles(InMemorySourceTree({"Procfile": text})))
    assert declaration is not None
    *processes, release = declaration.components
    assert [(c.name, c.facts["kind"], c.facts["start_command"]) for c in processes] == [
        ("web", "web", "gunicorn app:app --port $PORT"),
        ("worker", "worker", "celery -A app worker"),
    ]
    assert (release.hint, release.facts) == (True, {"pre_deploy_command": "./migrate"})
    assert [(w.code, w.line) for w in declaration.warnings] == [("not-understood", 5)]


def test_prefixes_processes_with_directory_name() -> None:
    declaration = ProcfileReader().read(CachedRepoFiles(InMemorySourceTree({"shop/Procfile": "web: a\n"})))
    assert declaration is not None
    assert [(c.name, c.root) for c in declaration.components] == [("shop-web", "shop")]


def test_skips_development_only_processes() -> None:
    text = (
        "web: puma\nredis: redis-server config/redis.conf\ncss: bin/rails tailwindcss:watch\njs: yarn build --watch\n"
    )
    declaration = ProcfileReader().read(CachedRepoFiles(InMemorySourceTree({"Procfile": text})))
    assert declaration is not None
    assert [c.name for c in declaration.components] == ["web"]
    assert [(w.code, w.line) for w in declaration.warnings] == [("skipped", 2), ("skipped", 3), ("skipped", 4)]


@pytest.mark.parametrize("entrypoint", ['ENTRYPOINT ["./boot.sh"]', "ENTRYPOINT ./boot.sh", ""])
def test_line_is_the_whole_command(entrypoint: str) -> None:
    files = {
        "Dockerfile": f"FROM example/base\nCOPY . .\nEXPOSE 80\n{entrypoint}\n",
        "Procfile": "web: ./serve\nmailer: ./send --all\n",
        "README.md": "```\ndocker run -p 80:80 shop --verbose\n```\n",
    }
    analysis = analyze(InMemorySourceTree(files))
    commands = {c.name: (c.entrypoint, c.command) for c in analysis.components}
    assert commands == {"web": ((), ("./serve",)), "mailer": ((), ("./send", "--all"))}
    assert any("--set mailer.entrypoint=" in warning.message for warning in analysis.warnings) == bool(entrypoint)
