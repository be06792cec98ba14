"""Members of uv and Go workspaces are built from the workspace root, as they may import other members."""

import pytest

from iarnet.analysis.ecosystems.go.detector import GoDetector
from iarnet.analysis.ecosystems.python.detector import PythonDetector
from tests.unit.analysis.ecosystems.detection import detect

UV = {
    "pyproject.toml": "[project]\nname = 'all'\n[tool.uv.workspace]\nmembers = ['apps/*', 'libs/core']\n",
    "uv.lock": "version = 1\n",
    "apps/api/pyproject.toml": "[project]\nname = 'shop-api'\ndependencies = ['fastapi', 'core']\n",
    "apps/api/main.py": "from fastapi import FastAPI\napp = FastAPI()\n",
    "libs/core/pyproject.toml": "[project]\nname = 'core'\n",
    "tools/x/pyproject.toml": "[project]\nname = 'x'\ndependencies = ['fastapi']\n",
    "tools/x/main.py": "from fastapi import FastAPI\napp = FastAPI()\n",
}
GO = {
    "go.work": "go 1.22\n\nuse (\n\t./api // serves\n\t./lib\n)\n",
    "api/go.mod": "module example.org/api\n\ngo 1.22\n",
    "api/main.go": 'package main\n\nimport "net/http"\n\nfunc main() {\n\thttp.ListenAndServe(":8081", nil)\n}\n',
    "lib/go.mod": "module example.org/lib\n\ngo 1.22\n",
    "other/go.mod": "module example.org/other\n\ngo 1.22\n",
    "other/main.go": "package main\n\nfunc main() {\n}\n",
}


def test_uv_member_is_built_from_the_workspace_root() -> None:
    profile = detect(PythonDetector(), UV, "apps/api")
    lines = (profile.generated_dockerfile or "").splitlines()
    assert profile.context == "."
    sync = 'RUN ["uv", "sync", "--frozen", "--no-dev", "--inexact", "--no-editable", "--package", "shop-api"]'
    assert lines.index("COPY . .") < lines.index(sync)
    assert lines.index("COPY --chown=10001:10001 . .") < lines.index("WORKDIR /app/apps/api")


def test_project_outside_the_uv_workspace_is_built_alone() -> None:
    profile = detect(PythonDetector(), UV, "tools/x")
    assert profile.context == "tools/x"
    assert '"uv"' not in (profile.generated_dockerfile or "")


@pytest.mark.parametrize("work", [GO["go.work"], "go 1.22\nuse ./api\nuse ./lib\n"])
def test_go_module_is_built_from_the_workspace_root(work: str) -> None:
    profile = detect(GoDetector(), {**GO, "go.work": work}, "api")
    lines = (profile.generated_dockerfile or "").splitlines()
    assert profile.context == "."
    assert lines.index("WORKDIR /src/api") < lines.index("COPY . /src")
    assert not [line for line in lines if "download" in line or "-mod=mod" in line]


def test_module_outside_the_go_workspace_is_built_alone() -> None:
    assert detect(GoDetector(), GO, "other").context == "other"
    assert detect(GoDetector(), {**GO, "go.work": "go 1.22\nuse ./api\n"}, "api").context == "api"
