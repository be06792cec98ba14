"""Detector for C and C++ projects built with CMake, Meson or Make."""

import re
from dataclasses import dataclass, replace

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.two_stage import TwoStageBuild, generate_two_stage_dockerfile
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import find_regex_matches, join_path, list_file_names
from iarnet.analysis.ecosystems.profile_builder import (
    DetectedService,
    FrameworkSpec,
    build_library_profile,
    build_project_profile,
)
from iarnet.analysis.ecosystems.source_patterns import SourceScanPatterns, scan_sources

FRAMEWORKS = (
    ("crow", re.compile(r"#include\s{0,20}[<\"]crow"), FrameworkSpec("crow", (), 18080)),
    ("drogon", re.compile(r"#include\s{0,20}[<\"]drogon/"), FrameworkSpec("drogon", (), 8848)),
    ("httplib", re.compile(r"#include\s{0,20}[<\"]httplib\.h"), FrameworkSpec("httplib", (), 8080)),
    ("pistache", re.compile(r"#include\s{0,20}[<\"]pistache/"), FrameworkSpec("pistache", (), 9080)),
)
SOURCE_PATTERNS = SourceScanPatterns(
    (".c", ".cc", ".cpp", ".cxx", ".h", ".hpp"),
    re.compile(r"\bgetenv\(\s{0,20}\"(?P<name>[A-Za-z_]\w{0,80})\"\s{0,20}\)"),
    listen=re.compile(r"(?:\bhtons\(|\.port\(|\.listen\(|addListener\(|Port\()(?P<at>[^\n;]{1,120})"),
    html=re.compile(r"text/html|<html", re.IGNORECASE),
    long_running=re.compile(r"while\s{0,20}\(\s{0,20}(?:1|true)\s{0,20}\)|for\s{0,20}\(\s{0,20};\s{0,20};\s{0,20}\)"),
)
_CPP_SUFFIXES = (".cc", ".cpp", ".cxx", ".hpp")
_MAIN = re.compile(r"\bint\s{1,20}main\s{0,20}\(")
_DRIVERS = {"libpq": "pg", "pqxx": "pg", "hiredis": "redis", "mysql": "mysql", "mongocxx": "mongodb"}


@dataclass(frozen=True)
class _BuildSystem:
    """A build system. `binary` matches executable names in `file`; the build writes them to `output_dir`."""

    file: str
    binary: re.Pattern[str]
    packages: tuple[str, ...]
    steps: tuple[tuple[str, ...], ...]
    output_dir: str


_MAKE_TARGET = re.compile(
    r"^(?:TARGET|BIN|PROGRAM|NAME|EXEC|EXECUTABLE)\s{0,9}[:?]?=\s{0,9}([\w./-]{1,80})|-o\s{1,9}([\w./-]{1,80})",
    re.MULTILINE,
)
_BUILD_SYSTEMS = (
    _BuildSystem(
        "CMakeLists.txt",
        re.compile(r"\badd_executable\(\s{0,20}([\w.${}-]{1,80})", re.IGNORECASE),
        ("cmake", "ninja-build"),
        (
            ("cmake", "-S", ".", "-B", "/out", "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Release"),
            ("cmake", "--build", "/out"),
        ),
        "/out",
    ),
    _BuildSystem(
        "meson.build",
        re.compile(r"\bexecutable\(\s{0,20}['\"]([\w.-]{1,80})"),
        ("meson", "ninja-build", "pkg-config"),
        (("meson", "setup", "/out", "--buildtype=release"), ("meson", "compile", "-C", "/out")),
        "/out",
    ),
    _BuildSystem("Makefile", _MAKE_TARGET, (), (("make",),), "/src"),
)


class CDetector:
    """Detects C and C++ projects."""

    name = "c"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the project's first executable, or None without a build file and sources."""
        file_names = list_file_names(files, root)
        tool = next((tool for tool in _BUILD_SYSTEMS if tool.file in file_names), None)
        if tool is None:
            return None
        code = scan_sources(files, root, SOURCE_PATTERNS, ())
        if not code.texts:
            return None
        evidence, manifest = EvidenceCollector(), join_path(root, tool.file)
        language = "c++" if any(path.endswith(_CPP_SUFFIXES) for path in code.texts) else "c"
        text = (files.text(manifest) or "")[:200_000]
        dependencies: dict[str, int | None] = {
            driver: None for word, driver in _DRIVERS.items() if word in text.lower()
        }
        main, binary = code.find(_MAIN), _executable_name(tool, text)
        if main is None or binary is None:
            return build_library_profile(root, language, dependencies, evidence)
        name = binary.rpartition("/")[2]
        frameworks = [f for _, pattern, f in FRAMEWORKS if code.find(pattern)]
        stages = TwoStageBuild(
            "debian:bookworm-slim",
            "debian:bookworm-slim",
            start or f"./{name}",
            steps=tool.steps,
            artifacts=((f"{tool.output_dir}/{binary}", f"/app/{name}"),),
            tools=("build-essential", "git", "ca-certificates", *tool.packages),
            packages=("ca-certificates",),
        )
        outline = DetectedService(
            root,
            language,
            manifest,
            stages.start,
            framework=next(iter(frameworks), None),
            file=main[0],
            line=main[1],
            facts=code.facts,
            dependencies=dependencies,
            long_running=code.long_running,
            render_dockerfile=lambda port, env: generate_two_stage_dockerfile(replace(stages, port=port, env=env)),
        )
        return build_project_profile(outline, evidence)


def _executable_name(tool: _BuildSystem, text: str) -> str | None:
    """Return the first executable that is not a test, benchmark or example, with `${PROJECT_NAME}` expanded."""
    project = re.search(r"\bproject\(\s{0,20}['\"]?([\w.-]{1,80})", text, re.IGNORECASE)
    candidates = [next(group for group in found.groups() if group) for found in find_regex_matches(tool.binary, text)]
    for name in candidates:
        expanded = project[1] if "${PROJECT_NAME}" in name and project else name
        if not re.search(r"test|bench|example|\$", expanded, re.IGNORECASE) and not expanded.endswith(
            (".o", ".so", ".a")
        ):
            return expanded
    return None
