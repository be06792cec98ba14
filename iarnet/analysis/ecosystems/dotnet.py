"""Detector for .NET projects in C#, F# and Visual Basic: ASP.NET Core, workers and console applications."""

import re
from dataclasses import replace
from posixpath import basename, dirname, normpath
from xml.etree.ElementTree import Element

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.dotnet import DotnetBuild, generate_dotnet_dockerfile
from iarnet.analysis.ecosystems.entry_ranking import EntryPoint, Signal, select_entry_point
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import find_line_number, join_path, list_file_names, read_xml
from iarnet.analysis.ecosystems.profile_builder import (
    DetectedService,
    FrameworkSpec,
    build_library_profile,
    build_project_profile,
    match_framework,
)
from iarnet.analysis.ecosystems.source_patterns import SourceScanPatterns, scan_sources
from iarnet.models.component import ComponentKind

_LANGUAGE_BY_SUFFIX = {".csproj": "c#", ".fsproj": "f#", ".vbproj": "vb"}
DEFAULT_VERSION = "8.0"
_URLS = (("ASPNETCORE_URLS", "http://0.0.0.0:{port}"),)
FRAMEWORKS = (
    FrameworkSpec(
        "blazor", ("microsoft.aspnetcore.components.webassembly.server",), serves_html=True, server_env=_URLS
    ),
    FrameworkSpec("giraffe", ("giraffe",), server_env=_URLS),
    FrameworkSpec("grpc", ("grpc.aspnetcore",), protocol="grpc", server_env=_URLS),
    FrameworkSpec(
        "aspnetcore",
        ("microsoft.net.sdk.web", "microsoft.aspnetcore.app", "microsoft.aspnetcore.all"),
        server_env=_URLS,
    ),
    FrameworkSpec("worker", ("microsoft.net.sdk.worker",), None),
)
_TEST_PACKAGES = ("microsoft.net.test.sdk", "xunit", "nunit", "mstest.testframework")
_ENV_READ = (
    r"(?:Environment\.GetEnvironmentVariable\(\s{0,20}\"(?=[A-Za-z_])|[cC]onfiguration\[\"(?=[A-Z0-9_]{1,80}\"))"
    r"(?P<name>\w{1,80})\"\s{0,20}[\])]"
)
SOURCE_PATTERNS = SourceScanPatterns(
    (".cs", ".fs", ".vb"),
    re.compile(rf"{_ENV_READ}(?:\s{{0,20}}\?\?\s{{0,20}}\"(?P<default>[^\"\n]{{0,200}})\")?"),
    listen=re.compile(
        r"(?:UseUrls|\.Run|ListenAnyIP|\.Listen|HttpListener\.Prefixes\.Add|TcpListener|Urls\.Add)\((?P<at>[^\n;]{1,160})"
    ),
    route=re.compile(r"(?:MapGet|MapHealthChecks|UseHealthChecks)\(\s{0,20}\"(?P<path>/[\w/-]{1,60})\""),
    html=re.compile(
        r"AddRazorPages|AddControllersWithViews|MapRazorPages|AddServerSideBlazor|AddRazorComponents|AddMvc\(|UseStaticFiles"
    ),
    long_running=re.compile(
        r"BackgroundService|IHostedService|while\s{0,20}\(\s{0,20}true\s{0,20}\)|Thread\.Sleep\(Timeout"
    ),
)
_ENTRY_POINT = re.compile(
    r"static\s{1,20}(?:async\s{1,20})?(?:void|int|Task(?:<int>)?)\s{1,20}Main\s{0,20}\(|\[<EntryPoint>\]|Sub Main\("
    r"|WebApplication\.Create"
)


class DotnetDetector:
    """Detects .NET projects."""

    name = "dotnet"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the best project file in `root`; libraries and tests are not runnable."""
        project_files = sorted(
            name for name in list_file_names(files, root) if name.endswith(tuple(_LANGUAGE_BY_SUFFIX))
        )
        if not project_files:
            return None
        evidence = EvidenceCollector()
        candidates = [_to_entry_point(files, join_path(root, name)) for name in project_files[:MAX_PROJECTS]]
        named = [each for each in candidates if each.command.partition(" ")[2] in re.split(r"[\s/]", start or "")]
        manifest = (select_entry_point(named or candidates, evidence) or candidates[0]).path
        document = read_xml(files, manifest, strict=True)
        language = _LANGUAGE_BY_SUFFIX[manifest[manifest.rindex(".") :]]
        dependencies = _dependencies(files, manifest, document)
        code = scan_sources(files, root, SOURCE_PATTERNS, ())
        entry = code.find(_ENTRY_POINT, [join_path(root, f"Program{suffix}") for suffix in SOURCE_PATTERNS.suffixes])
        is_executable = _is_executable(document, dependencies) or (
            entry is not None and document is not None and "Sdk" not in document.attrib
        )
        if not is_executable or any(name in dependencies for name in _TEST_PACKAGES):
            return build_library_profile(root, language, dependencies, evidence, code.facts)
        name = _assembly_name(manifest, document)
        framework = match_framework(FRAMEWORKS, dependencies)
        context = _build_context(root, document)
        build = DotnetBuild(
            _dotnet_version(files, manifest, document, evidence),
            f"dotnet {name}.dll",
            name,
            manifest,
            context,
            web=framework is not None and framework.port is not None,
        )
        outline = DetectedService(
            root,
            language,
            manifest,
            build.start,
            framework=framework,
            file=entry[0] if entry else manifest,
            line=entry[1] if entry else None,
            facts=code.facts,
            dependencies=_with_aspire_drivers(_transitive_packages(files, manifest, document) | dependencies),
            kind=_component_kind(framework),
            long_running=code.long_running,
            context=context,
            render_dockerfile=lambda port, env: generate_dotnet_dockerfile(replace(build, port=port, env=env)),
        )
        return build_project_profile(outline, evidence)


def _to_entry_point(files: RepoFiles, manifest: str) -> EntryPoint:
    """Return a project file as a candidate. The compiler finds its entry point, whatever the source file's name."""
    document = read_xml(files, manifest)
    dependencies = _dependencies(files, manifest, document)
    runs = _is_executable(document, dependencies) and dependencies.keys().isdisjoint(_TEST_PACKAGES)
    framework = match_framework(FRAMEWORKS, dependencies)
    signal = Signal.NONE if not runs else Signal.SERVER if framework and framework.port else Signal.PROGRAM
    return EntryPoint(manifest, f"dotnet {_assembly_name(manifest, document)}.dll", signal)


def _assembly_name(manifest: str, document: Element | None) -> str:
    return _property(document, "AssemblyName") or basename(manifest).rpartition(".")[0]


def _component_kind(framework: FrameworkSpec | None) -> ComponentKind | None:
    return "worker" if framework and framework.port is None else None


def _find_elements(document: Element | None, tag: str) -> list[Element]:
    return (
        [e for e in document.iter() if isinstance(e.tag, str) and e.tag.rpartition("}")[2] == tag]
        if document is not None
        else []
    )


def _property(document: Element | None, name: str) -> str | None:
    return next((e.text.strip() for e in _find_elements(document, name) if e.text and "$(" not in e.text), None)


def _dependencies(files: RepoFiles, manifest: str, document: Element | None) -> dict[str, int | None]:
    """Return the project's SDKs and packages with their lines, in lower case as NuGet compares them."""
    text = files.text(manifest)
    packages = [
        e.get("Include") or ""
        for tag in ("PackageReference", "FrameworkReference")
        for e in _find_elements(document, tag)
    ]
    sdks = [(document.get("Sdk") or "") if document is not None else ""]
    sdks += [e.get("Name") or "" for e in _find_elements(document, "Sdk")]
    return {
        name.partition("/")[0].lower(): find_line_number(text, f'"{name}"') for name in [*sdks, *packages] if name
    }


def _with_aspire_drivers(dependencies: dict[str, int | None]) -> dict[str, int | None]:
    """Add each Aspire package without its `aspire.` prefix, which gives the name of the driver that it wraps."""
    return dependencies | {name.removeprefix("aspire."): line for name, line in dependencies.items()}


def _is_executable(document: Element | None, dependencies: dict[str, int | None]) -> bool:
    """Return whether the project builds a server-side executable: the Web or Worker SDK, or `OutputType` Exe."""
    kind = (_property(document, "OutputType") or "").lower()
    if _ASPIRE_HOST_PACKAGES & dependencies.keys() or _DESKTOP_PROPERTIES & {
        (name, _property(document, name)) for name, _ in _DESKTOP_PROPERTIES
    }:
        return False
    if {"microsoft.net.sdk.web", "microsoft.net.sdk.worker"} & dependencies.keys():
        return kind != "library"
    return kind in ("exe", "winexe") and not _WINDOWS_TARGET.fullmatch(_property(document, "TargetFramework") or "")


_ASPIRE_HOST_PACKAGES = {"aspire.apphost.sdk", "aspire.hosting.apphost"}
"""An Aspire AppHost only starts the other projects on a developer's machine."""
_WINDOWS_TARGET = re.compile(r"net[1-4]\d{1,2}|.*-windows[\d.]*")
"""Target frameworks that run on Windows only."""
_DESKTOP_PROPERTIES = {("UseMaui", "true"), ("UseWPF", "true"), ("UseWindowsForms", "true")}


def _transitive_packages(files: RepoFiles, manifest: str, document: Element | None) -> dict[str, int | None]:
    """Return the packages of all projects that this one references, directly or transitively."""
    found: dict[str, int | None] = {}
    visited, pending = {manifest}, [(manifest, document)]
    while pending and len(visited) < MAX_PROJECTS:
        path, project = pending.pop()
        for target in _project_references(path, project) - visited:
            visited.add(target)
            referenced = read_xml(files, target)
            packages = [(e.get("Include") or "").lower() for e in _find_elements(referenced, "PackageReference")]
            found |= dict.fromkeys(name for name in packages if name)
            pending.append((target, referenced))
    return found


MAX_PROJECTS = 60


def _project_references(manifest: str, document: Element | None) -> set[str]:
    texts = [(e.get("Include") or "").replace("\\", "/") for e in _find_elements(document, "ProjectReference")]
    return {path for text in texts if not (path := normpath(join_path(dirname(manifest), text))).startswith("..")}


def _build_context(root: str, document: Element | None) -> str:
    """Return the build context: the nearest directory that also contains the referenced projects."""
    context = root
    for target in _project_references(join_path(root, "."), document):
        while context != "." and not target.startswith(f"{context}/"):
            context = dirname(context) or "."
    return context


def _dotnet_version(files: RepoFiles, manifest: str, document: Element | None, evidence: EvidenceCollector) -> str:
    target = _property(document, "TargetFramework") or _property(document, "TargetFrameworks") or ""
    found = re.search(r"net(?:coreapp)?(\d{1,2}\.\d)", target)
    if not found:
        return DEFAULT_VERSION
    evidence.add("version", found[1], manifest, find_line_number(files.text(manifest), basename(target)))
    return found[1]
