"""A `project_path` resolves only to source code inside the workspace directory."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from iarnet.analysis.service.project_paths import ProjectPathResolver
from iarnet.errors import Forbidden, IarnetError, InvalidInput, NotFound, SourceTooLarge
from iarnet.models.source import GitSource
from iarnet.sources.git import GitSourceStore
from tests.support.node.repository import repository
from tests.support.stores import new_store

LIMITS = {"max_bytes": 10_000, "max_files": 100}


@pytest.fixture(scope="module")
def root(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("root")


@pytest.fixture(scope="module")
async def resolver(root: Path) -> AsyncIterator[ProjectPathResolver]:
    """Provide a resolver for which `shop` is an imported app, and `code` and `large` are directories."""
    workspace = root / "workspaces"
    sources = GitSourceStore(workspace, allow_file=True)
    store = await new_store(root / "iarnet.db", lambda: datetime.now(UTC))
    git = GitSource(url=repository(root / "shop", Dockerfile="FROM a", inner__Dockerfile="FROM b").url)
    await store.apps.create("shop", git)
    await store.revisions.save_source(await sources.fetch("shop", git, await sources.resolve(git)))
    for name, text in (("code/in/main.py", "1"), ("large/file", "x" * 10_001), ("../secret/main.py", "2")):
        (workspace / name).parent.mkdir(parents=True, exist_ok=True)
        (workspace / name).write_text(text)
    (workspace / "out").symlink_to(root / "secret")
    (workspace / "code" / "out").symlink_to(root / "secret")
    yield ProjectPathResolver(workspace, store.revisions, sources, **LIMITS)
    await store.aclose()


async def test_resolves_directories_and_imported_apps(resolver: ProjectPathResolver, root: Path) -> None:
    for path in ("code/in", "./code//in/", str(root / "workspaces" / "code" / "in")):
        assert (await resolver.tree(path)).paths() == ["main.py"]
    assert (await resolver.tree("code")).paths() == ["in/main.py"], "symbolic links are skipped"
    assert (await resolver.tree("shop.git")).paths() == ["Dockerfile", "inner/Dockerfile"]
    assert (await resolver.tree(f"{root}/workspaces/shop.git/inner")).paths() == ["Dockerfile"]


@pytest.mark.parametrize(
    ("path", "kind"),
    [
        ("", InvalidInput),
        (".", InvalidInput),
        ("code\0", InvalidInput),
        ("a" * 5000, InvalidInput),
        ("..", InvalidInput),
        ("code/../../secret", InvalidInput),
        ("WORKSPACE", InvalidInput),
        ("WORKSPACE/../secret", InvalidInput),
        ("/etc", Forbidden),
        ("WORKSPACE-2/code", Forbidden),
        (".keys", Forbidden),
        (".home/x", Forbidden),
        ("out", Forbidden),
        ("code/out", Forbidden),
        ("out/..", InvalidInput),
        ("none", NotFound),
        ("code/in/main.py", NotFound),
        ("code/in/main.py/x", NotFound),
        ("a" * 300, NotFound),
        ("none.git", NotFound),
        ("shop.git/none", NotFound),
        ("shop.git/Dockerfile", NotFound),
        (".git", Forbidden),
        ("large", SourceTooLarge),
    ],
)
async def test_rejects_invalid_and_escaping_paths(
    resolver: ProjectPathResolver, root: Path, path: str, kind: type[IarnetError]
) -> None:
    with pytest.raises(kind) as raised:
        await resolver.tree(path.replace("WORKSPACE", str(root / "workspaces")))
    assert type(raised.value) is kind
