"""Reading of Procfiles."""

from iarnet.analysis.declarations.procfile import ProcfileReader
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.repo_files import CachedRepoFiles


def test_every_process_is_a_component_and_release_goes_first() -> None:
    text = "# all of it\nweb: gunicorn app:app --port $PORT\nworker: celery -A app worker\nrelease: ./migrate\n???\n"
    declaration = ProcfileReader().read(CachedRepoFiles(InMemorySourceTree({"Procfile": text})))
    assert declaration is not None
    assert [(c.name, c.facts["kind"], c.facts["start_command"]) for c in declaration.components] == [
        ("web", "web", "gunicorn app:app --port $PORT"),
        ("worker", "worker", "celery -A app worker"),
        ("release", "job", "./migrate"),
    ]
    assert [(e.from_, e.to, e.condition) for e in declaration.edges] == [
        ("web", "release", "completed"),
        ("worker", "release", "completed"),
    ]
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
