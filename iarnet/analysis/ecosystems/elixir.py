"""Detector for Elixir projects (Phoenix, Plug, plain OTP applications), which run as Mix releases."""

import re
from dataclasses import replace

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.elixir import ElixirBuild, generate_elixir_dockerfile
from iarnet.analysis.ecosystems import migration_commands
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import find_regex_matches, join_path, line_number_at
from iarnet.analysis.ecosystems.profile_builder import (
    DetectedService,
    FrameworkSpec,
    build_library_profile,
    build_project_profile,
    match_framework,
)
from iarnet.analysis.ecosystems.source_patterns import SourceScanPatterns, scan_sources
from iarnet.analysis.ecosystems.tool_versions import find_pinned_tool_version, to_major_minor

DEFAULT_VERSION = "1.17"
FRAMEWORKS = (
    FrameworkSpec(
        "phoenix", ("phoenix",), 4000, serves_html=True, server_env=(("PHX_SERVER", "true"), ("PORT", "{port}"))
    ),
    FrameworkSpec("plug", ("plug_cowboy", "bandit", "cowboy"), 4000),
)
SOURCE_PATTERNS = SourceScanPatterns(
    (".ex", ".exs"),
    re.compile(
        r"System\.(?:get_env|fetch_env!)\(\s{0,20}\"(?P<name>[A-Z][A-Z0-9_]{0,80})\"\s{0,20}\)?"
        r"(?:\s{0,9}(?:,|\|\|)\s{0,9}\"(?P<default>[^\"\n]{0,200})\")?"
    ),
    listen=re.compile(
        r"(?:\bhttp:\s{0,20}\[|options:\s{0,20}\[|Bandit|Cowboy)[^\]]{0,300}?\bport:\s{0,20}(?P<at>[^\n]{1,120})"
    ),
    route=re.compile(r"^\s{0,40}get\s{0,20}\(?\s{0,20}\"(?P<path>/[\w/-]{1,60})\"", re.MULTILINE),
    long_running=re.compile(r"use GenServer|Supervisor\.start_link"),
)
_APP = re.compile(r"\bapp:\s{0,20}:(\w{1,60})")
_DEPENDENCY = re.compile(r"^\s{0,40}\{\s{0,20}:(\w{1,60})\s{0,20},", re.MULTILINE)
_APPLICATION_MODULE = re.compile(r"\bmod:\s{0,20}\{")
_VERSION_REQUIREMENT = re.compile(r"(?:^|[ \[,])elixir:\s{0,20}\"[^\d\n]{0,9}(\d+\.\d+)", re.MULTILINE)
_MIN_VERSION, _MAX_VERSION = (1, 14), (1, 18)


class ElixirDetector:
    """Detects Elixir projects."""

    name = "elixir"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the Mix project in `root`, or None without a `mix.exs`."""
        manifest = join_path(root, "mix.exs")
        if not files.exists(manifest):
            return None
        evidence = EvidenceCollector()
        text = (files.text(manifest) or "")[:200_000]
        dependencies: dict[str, int | None] = {
            found[1]: line_number_at(text, found.start(1)) for found in find_regex_matches(_DEPENDENCY, text)
        }
        app = _APP.search(text)
        framework = match_framework(FRAMEWORKS, dependencies)
        if app is None or not (_APPLICATION_MODULE.search(text) or framework or start):
            return build_library_profile(root, "elixir", dependencies, evidence)
        code = scan_sources(files, root, SOURCE_PATTERNS, ("mix.exs",))
        code.facts.listeners = [
            listener for listener in code.facts.listeners if not re.search(r"/(?:dev|test)\.exs$", listener.file)
        ]
        command = _start_command(start, app[1])
        build = ElixirBuild(
            _elixir_version(files, root, text, evidence),
            command,
            app[1],
            assets="assets.deploy" in text,
            locked=files.exists(join_path(root, "mix.lock")),
        )
        outline = DetectedService(
            root,
            "elixir",
            manifest,
            command,
            framework=framework,
            line=line_number_at(text, app.start()),
            facts=code.facts,
            dependencies=dependencies,
            long_running=True,
            migration_command=migration_commands.elixir_migration_command(files, root, app[1]),
            render_dockerfile=lambda port, env: generate_elixir_dockerfile(replace(build, port=port, env=env)),
        )
        return build_project_profile(outline, evidence)


def _start_command(start: str | None, app: str) -> str:
    """Return the declared command, or the release's own if the command needs Mix, which only the build has."""
    return start if start and not re.match(r"(?:\w{1,80}=\S*\s{1,20})*(?:mix|iex)\b", start) else f"./bin/{app} start"


def _elixir_version(files: RepoFiles, root: str, text: str, evidence: EvidenceCollector) -> str:
    if requested := find_pinned_tool_version(files, root, "elixir", (".elixir-version",), evidence):
        return to_major_minor(requested)
    found = _VERSION_REQUIREMENT.search(text)
    if not found:
        return DEFAULT_VERSION
    number = tuple(int(part) for part in found[1].split("."))
    return ".".join(str(part) for part in min(max(number, _MIN_VERSION), _MAX_VERSION))
