"""Running a detector on in-memory files, and accessors for the resulting profile."""

import json
from collections.abc import Mapping
from typing import Any

from iarnet.analysis.base import EcosystemDetector, ProjectProfile
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.repo_files import CachedRepoFiles


def try_detect(
    ecosystem: EcosystemDetector, files: Mapping[str, str], root: str = ".", start: str | None = None
) -> ProjectProfile | None:
    return ecosystem.detect(CachedRepoFiles(InMemorySourceTree(files)), root, start)


def detect(
    ecosystem: EcosystemDetector, files: Mapping[str, str], root: str = ".", start: str | None = None
) -> ProjectProfile:
    profile = try_detect(ecosystem, files, root, start)
    assert profile is not None
    return profile


def first_port(profile: ProjectProfile) -> int | None:
    return profile.ports[0].port if profile.ports else None


def required_env(profile: ProjectProfile) -> set[str]:
    return {variable.name for variable in profile.env if variable.required}


def optional_env(profile: ProjectProfile) -> set[str]:
    return {variable.name for variable in profile.env if not variable.required and variable.value is None}


def env_values(profile: ProjectProfile) -> dict[str, str]:
    return {variable.name: variable.value for variable in profile.env if variable.value is not None}


def evidence_for(profile: ProjectProfile, field: str) -> tuple[str, str, int | None]:
    """Return the value, file and line of the first evidence for `field`."""
    return next((c.value, c.file, c.line) for c in profile.evidence if c.field == field)


def warning_codes(profile: ProjectProfile) -> list[str]:
    return [warning.code for warning in profile.warnings]


def package_json(**content: Any) -> str:
    return json.dumps(content, indent=2)
