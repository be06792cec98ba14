"""Dockerfiles within a workspace."""

import pytest

from iarnet.analysis.declarations.dockerfile import context_of
from iarnet.analysis.files import TreeFiles
from iarnet.analysis.memory import MemoryTree


@pytest.mark.parametrize(
    ("command", "context"),
    [("turbo prune api --docker", "."), ("pnpm --filter api build", "."), ("npm run build", "apps/api")],
)
def test_tools_of_the_workspace_want_all_of_it(command: str, context: str) -> None:
    files = {
        "package.json": "{}",
        "turbo.json": "{}",
        "apps/api/package.json": "{}",
        "apps/api/Dockerfile": f"FROM node\nCOPY . .\nRUN {command}\nCMD node dist\n",
    }
    assert context_of(TreeFiles(MemoryTree(files)), "apps/api/Dockerfile") == context
