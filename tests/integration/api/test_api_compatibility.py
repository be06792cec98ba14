"""`make api-check` passes on this repository, and fails on breaking changes of a copy."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.node.repository import repository

# The first run builds oasdiff.
pytestmark = [pytest.mark.timeout(1800), pytest.mark.release]

ROOT = Path(__file__).parents[3]
DOCUMENT = "docs/schemas/openapi.json"


def run_script(root: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    argv = [sys.executable, str(ROOT / "tools/setup/api_compatibility.py"), "--root", str(root), *arguments]
    return subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def test_api_is_compatible_with_the_baseline() -> None:
    done = run_script(ROOT, "check")
    assert done.returncode == 0, done.stdout


def test_breaking_changes_fail_until_they_are_accepted(tmp_path: Path) -> None:
    # One real path keeps the comparisons short.
    document = json.loads((ROOT / DOCUMENT).read_text())
    document["paths"] = {"/api/v1/apps": document["paths"]["/api/v1/apps"]}
    copy = repository(tmp_path / "copy", **{DOCUMENT: json.dumps(document)})
    shutil.copytree(ROOT / "proto", copy.path / "proto")
    base = copy.commit()
    assert run_script(copy.path, "baseline").returncode == 0

    document["components"]["schemas"]["CreateAppBody"]["required"].append("name")
    copy.write(DOCUMENT, json.dumps(document))
    done = run_script(copy.path, "check")
    assert done.returncode == 1
    for text in ("request-property-became-required", "openapi: failed", "protos: compatible"):
        assert text in done.stdout

    assert run_script(copy.path, "baseline").returncode == 0
    copy.replace("proto/analysis.proto", "rpc AnalyzeCode", "rpc InspectCode")
    done = run_script(copy.path, "check")
    assert done.returncode == 1
    for text in ('"AnalyzeCode"', "openapi: compatible", "protos: failed"):
        assert text in done.stdout

    done = run_script(copy.path, "check", base)
    assert "openapi: failed" in done.stdout
    assert "protos: failed" in done.stdout
    assert "BASE=absent is not a commit" in run_script(copy.path, "check", "absent").stdout
