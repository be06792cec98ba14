"""Table-driven detector for languages whose build manifest provides everything that is needed."""

import re
from collections.abc import Iterable
from dataclasses import replace

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.two_stage import TwoStageBuild, generate_two_stage_dockerfile
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import find_line_number, join_path, list_file_names, strip_root_prefix
from iarnet.analysis.ecosystems.profile_builder import DetectedService, build_project_profile
from iarnet.analysis.ecosystems.source_patterns import SourceScanPatterns, scan_sources
from iarnet.analysis.ecosystems.tool_versions import find_pinned_tool_version
from iarnet.analysis.ecosystems.toolchain_table import TOOLCHAINS, Toolchain

_GETENV = re.compile(
    r"(?:getenv|getEnv|lookupEnv|System/getenv|environment\[|ENV\[|sys\.env(?:\.get)?\(|get_env|Platform\.environment\[)"
    r"\s{0,5}\(?\s{0,5}[\"'](?P<name>[A-Z][A-Z0-9_]{0,80})[\"']"
)
_LISTEN = re.compile(
    r"(?:\.listen|:port|\.bind|\bport\s{0,5}[:=(]|run-jetty|\.serve|run_server|Server\.new|serve\()(?P<at>[^\n]{1,120})"
)
_LONG_RUNNING = re.compile(r"while\s{1,20}true|forever|process\.sleep_forever", re.IGNORECASE)


class ToolchainDetector:
    """Detects the languages in `TOOLCHAINS`."""

    name = "toolchains"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile for the first toolchain whose manifest is in `root`, or None."""
        file_names = list_file_names(files, root)
        for toolchain in TOOLCHAINS:
            manifest = _find_manifest(files, root, toolchain, file_names)
            if manifest and not (
                toolchain.client_app_marker and toolchain.client_app_marker in (files.text(manifest) or "")
            ):
                return _toolchain_profile(files, root, toolchain, manifest, start)
        return None


def _find_manifest(files: RepoFiles, root: str, toolchain: Toolchain, file_names: Iterable[str]) -> str | None:
    """Return the manifest's path. In a language without manifests a source file serves as one, `index` first."""
    if not toolchain.manifest.startswith("."):
        return join_path(root, toolchain.manifest) if toolchain.manifest in file_names else None
    found = [join_path(root, name) for name in file_names if name.endswith(toolchain.manifest)]
    found = found or [path for path in files.paths(join_path(root, "src"), 1) if path.endswith(toolchain.manifest)]
    return min(
        found,
        key=lambda path: (
            not path.endswith(f"/index{toolchain.manifest}") and path != f"index{toolchain.manifest}",
            path,
        ),
        default=None,
    )


def _toolchain_profile(
    files: RepoFiles, root: str, toolchain: Toolchain, manifest: str, start: str | None
) -> ProjectProfile:
    evidence = EvidenceCollector()
    text = (files.text(manifest) or "")[:200_000]
    text += (
        "\n" + (files.text(join_path(root, toolchain.extra_manifest)) or "")[:200_000]
        if toolchain.extra_manifest
        else ""
    )
    found = toolchain.name_pattern.search(text)
    name = next((group for group in found.groups() if group), "app") if found else "app"
    values = {
        "name": name.rpartition("/")[2],
        "file": manifest.rpartition("/")[2].rpartition(".")[0],
        "path": strip_root_prefix(root, manifest),
    }
    code = scan_sources(
        files, root, SourceScanPatterns(toolchain.suffixes, _GETENV, _LISTEN, long_running=_LONG_RUNNING), ()
    )
    framework = next((f for f in toolchain.frameworks if any(marker in text for marker in f.markers)), None)
    if framework is None:
        code.facts.listeners.clear()
    find_pinned_tool_version(
        files, root, toolchain.language, (f".{toolchain.language}-version", ".jdk-version"), evidence
    )
    stages = TwoStageBuild(
        toolchain.build_image,
        toolchain.runtime_image,
        start or toolchain.start.format(**values),
        steps=tuple(_substitute(step, values) for step in toolchain.steps),
        artifacts=((toolchain.artifact[0].format(**values), toolchain.artifact[1].format(**values)),),
        tools=toolchain.tools,
        packages=toolchain.packages,
    )
    outline = DetectedService(
        root,
        toolchain.language,
        manifest,
        stages.start,
        framework=framework,
        line=find_line_number(text, found[0]) if found else 1,
        confidence=0.7,
        facts=code.facts,
        long_running=code.long_running,
        dependencies={
            marker: find_line_number(text, marker)
            for marker in (framework.markers if framework else ())
            if marker in text
        },
        render_dockerfile=lambda port, env: generate_two_stage_dockerfile(replace(stages, port=port, env=env)),
    )
    return build_project_profile(outline, evidence)


def _substitute(step: tuple[str, ...] | str, values: dict[str, str]) -> tuple[str, ...] | str:
    return step if isinstance(step, str) else tuple(part.format(**values) for part in step)
