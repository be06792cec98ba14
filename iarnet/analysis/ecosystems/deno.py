"""Detector for Deno projects, including Fresh, Oak and Hono."""

import re
from dataclasses import replace
from typing import Any

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.two_stage import TwoStageBuild, generate_two_stage_dockerfile
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    get_nested_mapping,
    join_path,
    list_file_names,
    list_parents,
    read_json,
)
from iarnet.analysis.ecosystems.profile_builder import DetectedService, FrameworkSpec, build_project_profile
from iarnet.analysis.ecosystems.source_patterns import ScannedSources, SourceScanPatterns, scan_sources
from iarnet.analysis.ecosystems.tool_versions import find_pinned_tool_version

FRAMEWORKS = (
    FrameworkSpec("fresh", ("fresh",), 8000, serves_html=True),
    FrameworkSpec("oak", ("oak",), 8000),
    FrameworkSpec("hono", ("hono",), 8000),
)
SOURCE_PATTERNS = SourceScanPatterns(
    (".ts", ".tsx", ".js", ".mjs", ".jsx"),
    re.compile(
        r"Deno\.env\.get\(\s{0,20}[\"'](?P<name>[A-Za-z_]\w{0,80})[\"']\s{0,20}\)(?:\s{0,9}(?:\|\||\?\?)\s{0,9}[\"']?(?P<default>[\w.:/-]{1,100}))?"
    ),
    listen=re.compile(r"(?:Deno\.(?:serve|listen)|\.listen|\bserve)\(\s{0,20}(?P<at>[^\n]{1,160})"),
    route=re.compile(r"\.get\(\s{0,20}[\"'](?P<path>/[\w/-]{1,60})[\"']"),
    html=re.compile(r"text/html|<html|\.tsx[\"']", re.IGNORECASE),
)
_CONFIG_FILES = ("deno.json", "deno.jsonc")
_ENTRY_FILES = tuple(
    f"{prefix}{name}.{suffix}"
    for prefix in ("", "src/", "server/")
    for name in ("main", "server", "index", "app", "mod")
    for suffix in ("ts", "tsx", "js")
)
_DENO_MARKER = re.compile(r"\bDeno\.\w|https://deno\.land/|[\"']jsr:@|[\"']npm:")
_IMPORT_SPECIFIER = re.compile(r"(?:deno\.land/x/|jsr:@|npm:)@?([\w-]{1,40})(?:/([\w-]{1,40}))?")


class DenoDetector:
    """Detects Deno projects."""

    name = "deno"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile for the `start` task or a conventional entry file, or None if there is neither."""
        file_names = list_file_names(files, root)
        config = next((name for name in _CONFIG_FILES if name in file_names), None)
        entry = next((name for name in _ENTRY_FILES if files.exists(join_path(root, name))), None)
        if "package.json" in file_names and not (config and "start" in _read_tasks(files, root, config)):
            return None
        if config is None and start is None and _has_parent_project(files, root):
            return None
        if config is None and not (
            entry and _DENO_MARKER.search((files.text(join_path(root, entry)) or "")[:100_000])
        ):
            return None
        default_start = _default_start_command(files, root, config, entry)
        if start is None and default_start is None:
            return None
        evidence = EvidenceCollector()
        command = start or default_start or ""
        code = scan_sources(files, root, SOURCE_PATTERNS, _CONFIG_FILES)
        manifest = join_path(root, config or entry or ".")
        dependencies: dict[str, int | None] = dict.fromkeys(_imported_packages(files, root, config, code))
        framework = next((f for f in FRAMEWORKS if f.name in dependencies), None)
        version = find_pinned_tool_version(files, root, "deno", (".deno-version", ".dvmrc"), evidence)
        task_line = find_line_number(files.text(manifest), '"start"') if config else None
        image = f"denoland/deno:{version if version and version.count('.') == 2 else '2'}"
        steps = (("deno", "cache", entry),) if entry else ()
        artifacts = (("/src", "/app"), ("/deno-dir", "/deno-dir"))
        stages = TwoStageBuild(image, image, command, steps=steps, artifacts=artifacts)
        outline = DetectedService(
            root,
            "typescript" if (entry or "").endswith(("ts", "tsx")) or entry is None else "javascript",
            manifest,
            command,
            framework=framework,
            file=manifest if task_line else join_path(root, entry or config or "."),
            line=task_line or 1,
            facts=code.facts,
            dependencies=dependencies,
            render_dockerfile=lambda port, env: generate_two_stage_dockerfile(replace(stages, port=port, env=env)),
        )
        return build_project_profile(outline, evidence)


def _has_parent_project(files: RepoFiles, root: str) -> bool:
    """Return whether a parent directory is a Deno project, so that this one only holds its code."""
    return any(files.exists(join_path(parent, name)) for parent in list_parents(root) for name in _CONFIG_FILES)


def _default_start_command(files: RepoFiles, root: str, config: str | None, entry: str | None) -> str | None:
    task = _read_tasks(files, root, config).get("start") if config else None
    if isinstance(task, str) and task:
        return task
    # https://jsr.io/docs/package-configuration
    is_library = config is not None and "exports" in read_json(files, join_path(root, config), strict=True)
    return f"deno run --allow-all {entry}" if entry and not is_library else None


def _read_tasks(files: RepoFiles, root: str, config: str) -> dict[str, Any]:
    return get_nested_mapping(read_json(files, join_path(root, config), strict=True), "tasks")


def _imported_packages(files: RepoFiles, root: str, config: str | None, code: ScannedSources) -> list[str]:
    texts = [*code.texts.values(), (files.text(join_path(root, config)) or "")[:200_000] if config else ""]
    texts.append((files.text(join_path(root, "import_map.json")) or "")[:200_000])
    found = {name for text in texts for pair in _IMPORT_SPECIFIER.findall(text[:200_000]) for name in pair if name}
    return sorted(found)[:100]
