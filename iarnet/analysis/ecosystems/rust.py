"""Detector for Cargo packages and workspaces, including Axum, Actix, Rocket, Warp and Tonic."""

import re
from dataclasses import dataclass
from posixpath import basename, dirname, normpath
from typing import Any

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.rust import RustBuild, generate_rust_dockerfile
from iarnet.analysis.ecosystems import start_commands
from iarnet.analysis.ecosystems.config_file_ports import find_listener_in_config_files
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    get_nested_mapping,
    get_nested_string,
    get_string_list,
    join_path,
    line_number_at,
    list_file_names,
    list_parents,
    read_toml,
    strip_root_prefix,
)
from iarnet.analysis.ecosystems.profile_builder import (
    DetectedService,
    FrameworkSpec,
    build_library_profile,
    build_project_profile,
    match_framework,
)
from iarnet.analysis.ecosystems.source_patterns import SourceScanPatterns, scan_sources
from iarnet.analysis.ecosystems.tool_versions import find_pinned_tool_version, to_major_minor

FRAMEWORKS = (
    FrameworkSpec("rocket", ("rocket",), 8000, server_env=(("ROCKET_ADDRESS", "0.0.0.0"), ("ROCKET_PORT", "{port}"))),
    FrameworkSpec("actix", ("actix-web",)),
    FrameworkSpec("loco", ("loco-rs",), 5150),
    FrameworkSpec("axum", ("axum",), 3000),
    FrameworkSpec("warp", ("warp",), 3030),
    FrameworkSpec("poem", ("poem",), 3000),
    FrameworkSpec("salvo", ("salvo",), 5800),
    FrameworkSpec("tide", ("tide",)),
    FrameworkSpec("tonic", ("tonic",), 50051, protocol="grpc"),
    FrameworkSpec("hyper", ("hyper",), 3000),
)
_ENV = re.compile(
    r"\b(?:env::var(?:_os)?|dotenvy?::var|option_env!|var)\(\s{0,20}\"(?P<name>[A-Z][A-Z0-9_]{0,80})\"\s{0,20}\)"
    r"(?:\s{0,20}\.unwrap_or(?:_else)?\(\s{0,20}(?:\|_\|\s{0,9})?\"(?P<default>[^\"\n]{0,200})\")?"
)
SOURCE_PATTERNS = SourceScanPatterns(
    (".rs",),
    _ENV,
    listen=re.compile(
        r"(?:\.bind|::bind|\.run|SocketAddr::from|\.serve|\.parse::<SocketAddr)\(\s{0,20}(?P<at>[^\n;]{1,160})"
    ),
    route=re.compile(r"(?:\.route|\.at|#\[get|\.path)\(\s{0,20}\"(?P<path>/[\w/-]{1,60})\""),
    html=re.compile(r"\bHtml[<(]|ServeDir|NamedFile|rocket_dyn_templates|\baskama\b|\btera\b|text/html|<html", re.I),
    long_running=re.compile(r"\bloop\s{0,20}\{|tokio::time::interval|\.consume\(|\.subscribe\("),
)
_MAIN = re.compile(r"fn\s{1,20}main\s{0,20}\(|#\[launch\]")


@dataclass(frozen=True)
class _Binary:
    name: str
    path: str


class RustDetector:
    """Detects Rust packages."""

    name = "rust"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the package's main binary; None without a `Cargo.toml` that has a package."""
        manifest = join_path(root, "Cargo.toml")
        if not files.exists(manifest):
            return None
        evidence = EvidenceCollector()
        cargo = read_toml(files, manifest, strict=True)
        dependencies = _dependencies(files, root, cargo)
        binaries = _find_binaries(files, root, cargo)
        code = scan_sources(files, root, SOURCE_PATTERNS, ("Cargo.toml",))
        if not binaries or "tauri" in dependencies:  # Tauri builds desktop apps.
            return (
                build_library_profile(root, "rust", dependencies, evidence, code.facts)
                if get_nested_mapping(cargo, "package")
                else None
            )
        binary = _select_binary(cargo, binaries, start)
        if config_listener := find_listener_in_config_files(
            files, root, opens_port=bool(code.facts.listeners or "config" in dependencies)
        ):
            code.facts.listeners.insert(0, config_listener)
        context = _workspace_root(files, root)
        version = _rust_version(files, root, evidence)
        entry = code.texts.get(binary.path)
        outline = DetectedService(
            root,
            "rust",
            manifest,
            _start_command(start, binary),
            framework=match_framework(FRAMEWORKS, get_nested_mapping(cargo, "dependencies"))
            or match_framework(FRAMEWORKS, dependencies),
            file=binary.path if entry else manifest,
            line=_line_of_main(entry),
            facts=code.facts,
            dependencies=dependencies,
            long_running=code.long_running,
            context=context,
            render_dockerfile=lambda port, env: generate_rust_dockerfile(
                RustBuild(
                    version,
                    _start_command(start, binary),
                    binary.name,
                    frozenset(dependencies),
                    _runtime_files(files, root),
                    root,
                    context,
                    port,
                    env,
                )
            ),
        )
        return build_project_profile(outline, evidence)


def _dependencies(files: RepoFiles, root: str, cargo: dict[str, Any]) -> dict[str, int | None]:
    """Return the dependencies of the package and of the workspace crates that it uses.

    Database drivers that a feature selects, as in `sqlx`, are included under the database's name.
    """
    workspace_manifest = read_toml(files, join_path(_workspace_root(files, root), "Cargo.toml"))
    shared = get_nested_mapping(workspace_manifest, "workspace", "dependencies")
    direct = _merge_workspace_entries(shared, get_nested_mapping(cargo, "dependencies"))
    found = dict.fromkeys(_database_features(direct)) | {
        n: find_line_number(files.text(join_path(root, "Cargo.toml")), n) for n in direct
    }
    visited, pending = {root}, list(_path_dependencies(files, root, direct))
    while pending and len(visited) < MAX_CRATES:
        directory = pending.pop()
        if directory not in visited:
            visited.add(directory)
            transitive = _merge_workspace_entries(
                shared, get_nested_mapping(read_toml(files, join_path(directory, "Cargo.toml")), "dependencies")
            )
            found = dict.fromkeys([*transitive, *_database_features(transitive)]) | found
            pending += _path_dependencies(files, directory, transitive)
    return found


MAX_CRATES = 80


def _merge_workspace_entries(shared: dict[str, Any], dependencies: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """Merge each dependency with its workspace entry. Paths relative to the workspace root begin with `/`."""
    found: dict[str, dict[str, Any]] = {}
    for name, details in dependencies.items():
        entry = details if isinstance(details, dict) else {}
        inherited = get_nested_mapping(shared, name) if entry.get("workspace") else {}
        path = {"path": f"/{inherited['path']}"} if isinstance(inherited.get("path"), str) else {}
        features = get_string_list(entry.get("features")) + get_string_list(inherited.get("features"))
        found[name] = {**inherited, **path, **entry, "features": features}
    return found


def _database_features(dependencies: dict[str, dict[str, Any]]) -> set[str]:
    features = [
        f for name, each in dependencies.items() if name not in _SERIALIZATION_CRATES for f in each["features"]
    ]
    return {kind for kind in ("postgres", "mysql", "redis") for feature in features if kind in feature}


_SERIALIZATION_CRATES = ("utoipa", "serde", "schemars")
"""Crates whose database features only add support for a driver's types."""


def _path_dependencies(files: RepoFiles, root: str, dependencies: dict[str, dict[str, Any]]) -> list[str]:
    top = _workspace_root(files, root)
    paths = [path for each in dependencies.values() if isinstance(path := each.get("path"), str)]
    return [normpath(join_path(top, path[1:]) if path.startswith("/") else join_path(root, path)) for path in paths]


def _find_binaries(files: RepoFiles, root: str, cargo: dict[str, Any]) -> list[_Binary]:
    """Return the declared and the auto-discovered binaries.

    See https://doc.rust-lang.org/cargo/guide/project-layout.html.
    """
    package = get_nested_string(cargo, "package", "name")
    if package is None:
        return []
    declared = cargo.get("bin")
    listed = [item for item in declared if isinstance(item, dict)] if isinstance(declared, list) else []
    found = [
        _Binary(str(item["name"]), join_path(root, str(item.get("path") or f"src/bin/{item['name']}.rs")))
        for item in listed
        if "name" in item
    ]
    if files.exists(join_path(root, "src/main.rs")):
        found.append(_Binary(package, join_path(root, "src/main.rs")))
    for path in files.paths(join_path(root, "src/bin"), 2):
        name = basename(path)
        if name == "main.rs":
            found.append(_Binary(basename(dirname(path)), path))
        elif name.endswith(".rs") and dirname(path).endswith("src/bin"):
            found.append(_Binary(name.removesuffix(".rs"), path))
    by_path = {binary.path: binary for binary in reversed(found)}
    return [binary for binary in found if by_path.get(binary.path) is binary]


def _select_binary(cargo: dict[str, Any], binaries: list[_Binary], start: str | None) -> _Binary:
    """Return the binary of the declared command, else `default-run`, else the package's namesake, else the first."""
    executable = basename(next(iter(start_commands.split_command(start)), "")) if start else ""
    for name in (
        executable,
        get_nested_string(cargo, "package", "default-run"),
        get_nested_string(cargo, "package", "name"),
    ):
        found = next((binary for binary in binaries if binary.name == name), None)
        if found:
            return found
    return binaries[0]


def _start_command(start: str | None, binary: _Binary) -> str:
    """Return the declared command, or the binary itself if the command needs Cargo, which only the build has."""
    return start if start and start_commands.split_command(start)[:1] != ["cargo"] else f"./{binary.name}"


def _workspace_root(files: RepoFiles, root: str) -> str:
    """Return the directory with the lock file: the nearest parent that declares a workspace, else `root`."""
    for directory in list_parents(root):
        if "[workspace" in (files.text(join_path(directory, "Cargo.toml")) or ""):
            return directory
    return root


def _rust_version(files: RepoFiles, root: str, evidence: EvidenceCollector) -> str | None:
    path = join_path(root, "rust-toolchain.toml")
    channel = get_nested_string(read_toml(files, path, strict=True), "toolchain", "channel")
    if channel and (number := re.match(r"1\.\d+", channel)):
        evidence.add("version", channel, path, find_line_number(files.text(path), channel))
        return number[0]
    requested = find_pinned_tool_version(files, root, "rust", ("rust-toolchain",), evidence)
    return to_major_minor(requested) if requested else None


def _runtime_files(files: RepoFiles, root: str) -> tuple[str, ...]:
    """Return the files and directories that the server reads at run time."""
    file_names = {strip_root_prefix(root, path).split("/")[0] for path in files.paths(root, 3) if "/" in path}
    directories = ("static", "templates", "public", "assets", "migrations", "config", "views")
    config_files = [name for name in ("Rocket.toml",) if name in list_file_names(files, root)]
    return tuple([name for name in directories if name in file_names] + config_files)


def _line_of_main(text: str | None) -> int | None:
    found = _MAIN.search(text or "")
    return line_number_at(text or "", found.start()) if found else None
