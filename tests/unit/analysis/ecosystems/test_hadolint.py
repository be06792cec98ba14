"""Every generated Dockerfile passes hadolint."""

import json
import subprocess
import sys
from pathlib import Path

from iarnet.analysis.ecosystems.detector_registry import ECOSYSTEMS
from tests.unit.analysis.ecosystems.detection import try_detect
from tests.unit.analysis.ecosystems.test_detector_registry import PROJECTS
from tests.unit.analysis.ecosystems.test_generated_dockerfiles import BUILD_SAMPLES

IGNORED_RULES = {
    "DL3008": "distributions remove old package versions, so a pinned build soon breaks",
    "DL3013": "packages that the project doesn't pin are installed in their latest version",
    "DL3016": "as DL3013",
    "DL3059": "each package manager step is a separate layer that later builds can reuse",
    "SC2016": "`$uri` is an nginx variable, not a shell variable",
}


def test_generated_dockerfiles_have_no_findings(tmp_path: Path) -> None:
    projects = BUILD_SAMPLES | {name: project.files for name, project in PROJECTS.items()}
    for name, files in projects.items():
        for number, ecosystem in enumerate(ECOSYSTEMS):
            profile = try_detect(ecosystem, files)
            if profile and profile.generated_dockerfile:
                (tmp_path / f"{name}.{number}").write_text(profile.generated_dockerfile)
    dockerfiles = sorted(tmp_path.iterdir())
    assert len(dockerfiles) >= len(projects)
    assert not _run_hadolint(dockerfiles)
    (tmp_path / "bad").write_text("FROM debian\nRUN cd /tmp && ls | wc\n")
    assert {"DL3006", "DL4006"} <= {finding["code"] for finding in _run_hadolint([tmp_path / "bad"])}


def _run_hadolint(files: list[Path]) -> list[dict[str, str]]:
    ignored = [word for code in IGNORED_RULES for word in ("--ignore", code)]
    executable = Path(sys.executable).with_name("hadolint")
    result = subprocess.run(
        [executable, "--format", "json", *ignored, *files], capture_output=True, text=True, check=False
    )
    assert result.stdout, result.stderr
    findings: list[dict[str, str]] = json.loads(result.stdout)
    return findings
