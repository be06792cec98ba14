"""Detector for Ruby projects: Rails, Sinatra, other Rack applications, Sidekiq and scripts."""

import re
import shlex
from dataclasses import replace
from posixpath import dirname, normpath

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.ruby import RubyBuild, generate_ruby_dockerfile
from iarnet.analysis.ecosystems import migration_commands, start_commands
from iarnet.analysis.ecosystems.entry_ranking import (
    PROGRAM_NAMES,
    EntryPoint,
    Signal,
    find_loose_server,
    has_entry_name,
    is_auxiliary_file,
    restrict_listeners,
    select_entry_point,
)
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    find_regex_matches,
    join_path,
    line_number_at,
    list_file_names,
    strip_root_prefix,
)
from iarnet.analysis.ecosystems.profile_builder import (
    DetectedService,
    FrameworkSpec,
    build_library_profile,
    build_project_profile,
    match_framework,
)
from iarnet.analysis.ecosystems.source_patterns import ScannedSources, SourceScanPatterns, scan_sources
from iarnet.analysis.ecosystems.tool_versions import VERSION_NUMBER, find_pinned_tool_version, to_major_minor

DEFAULT_VERSION = "3.3"
FRAMEWORKS = (
    FrameworkSpec("rails", ("rails", "railties"), 3000, serves_html=True),
    FrameworkSpec("hanami", ("hanami",), 2300, serves_html=True),
    FrameworkSpec("sinatra", ("sinatra",), 4567),
    FrameworkSpec("grape", ("grape",), 9292),
    FrameworkSpec("roda", ("roda",), 9292),
    FrameworkSpec("sidekiq", ("sidekiq",), None),
)
SOURCE_PATTERNS = SourceScanPatterns(
    (".rb", ".ru"),
    re.compile(
        r"\bENV(?:\.fetch\(|\[)\s{0,20}[\"'](?P<name>[A-Z][A-Z0-9_]{0,80})[\"']"
        r"(?:\]?\s{0,9}(?:,|\|\||\)\s{0,9}\{)\s{0,9}[\"']?(?P<default>[\w./:-]{1,100})[\"']?)?"
    ),
    listen=re.compile(
        r"(?:\bset\s{1,20}:port,|:Port\s{0,20}=>|\bPort:|TCPServer\.new\(?|^\s{0,20}port\s)(?P<at>[^\n]{1,120})", re.M
    ),
    route=re.compile(r"^\s{0,20}get\s{0,20}\(?\s{0,20}[\"'](?P<path>/?[\w/-]{1,60})[\"']", re.M),
    html=re.compile(r"\berb\s{1,20}:|\bhaml\s{1,20}:|<html|text/html", re.I),
    long_running=re.compile(r"^\s{0,20}loop\s{1,20}(?:do|\{)|\.subscribe\(", re.M),
)
_GEM = re.compile(r"^\s{0,20}gem\s{0,20}\(?\s{0,20}[\"']([\w./-]{1,80})[\"']", re.MULTILINE)
_READS_OTHER_FILES = re.compile(
    r"^[^#\n]{0,200}(?:\bpath\b|\bgemspec\b|eval_gemfile|\bFile\.|__dir__|require_relative)", re.MULTILINE
)
"""A Gemfile line that reads other files of the repository."""
_RUBY_DIRECTIVE = re.compile(r"^\s{0,20}ruby\s{0,20}\(?\s{0,20}[\"'][^\d\n]{0,5}([\d.]{1,12})", re.MULTILINE)
_SINATRA = re.compile(r"^[ \t]{0,20}require[ (]{1,9}[\"']sinatra(?:/base)?[\"']", re.MULTILINE)
_SERVER = re.compile(
    r"^(?:get|post|put|patch|delete)[ (]{1,9}[\"'%/]|^require[ (]{1,9}[\"']sinatra[\"']"
    r"|^[^#\n]{0,200}(?:\brun!|TCPServer\.(?:new|open)|HTTPServer\.new|Handler\b[^\n]{0,40}\.run\b|RpcServer\.new)",
    re.MULTILINE,
)
"""Classic Sinatra code, or a call that starts a server."""
_SINATRA_CLASS = re.compile(r"^class ([A-Z][\w:]{0,80}) {0,9}< {0,9}Sinatra::(?:Base|Application)\b", re.MULTILINE)
_PROGRAM = re.compile(
    r"^(?:if [^\n]{0,20}(?:\$0|\$PROGRAM_NAME)|loop\b|while true\b|[\w:.]{1,80}\.run\b)", re.MULTILINE
)
_REQUIRE = re.compile(r"^[ \t]{0,20}require(?:_relative)?[ (]{1,9}[\"']([\w./-]{1,200})[\"']", re.MULTILINE)


class RubyDetector:
    """Detects Ruby projects."""

    name = "ruby"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile for a Gemfile, a `config.ru` or a script that needs neither, or None."""
        file_names = list_file_names(files, root)
        words = [join_path(root, normpath(word)) for word in start_commands.split_command(start or "")]
        script = next((path for path in words if path.endswith(".rb") and files.exists(path)), None)
        names = ("Gemfile", "config.ru", *(f"{name}.rb" for name in PROGRAM_NAMES))
        manifest = next((join_path(root, name) for name in names if name in file_names), script)
        manifest = manifest or find_loose_server(
            files, root, (".rb",), _SINATRA if "index.html" in file_names else _SERVER
        )
        if manifest is None:
            return None
        evidence, bundled = EvidenceCollector(), "Gemfile" in file_names
        dependencies = _read_gems(files, manifest) if bundled else {}
        code = scan_sources(files, root, SOURCE_PATTERNS, ("Gemfile",))
        framework = match_framework(FRAMEWORKS, dependencies) or (FRAMEWORKS[2] if code.find(_SINATRA) else None)
        default_start = _framework_start_command(file_names, framework, bundled=bundled)
        if script or not (start or default_start):
            candidates = _list_entry_points(root, code, framework, "bundle exec " if bundled else "")
            entry = None if start else select_entry_point(candidates, evidence)
            restrict_listeners(code.facts, candidates, entry.path if entry else script or "")
            sidekiq = ("bundle exec sidekiq", "Gemfile") if framework is FRAMEWORKS[-1] else None
            default_start = (entry.command, strip_root_prefix(root, entry.path)) if entry else sidekiq
        if default_start is None and start is None:
            return build_library_profile(root, "ruby", dependencies, evidence) if bundled else None
        command, file = (start, manifest) if start else default_start or ("", manifest)
        if framework and framework.name == "rails":
            code.facts.record_env("SECRET_KEY_BASE", manifest, dependencies.get("rails") or 1)
        outline = DetectedService(
            root,
            "ruby",
            manifest,
            command,
            framework=framework,
            file=file if start else join_path(root, file),
            facts=code.facts,
            dependencies=dependencies,
            long_running=code.long_running,
            migration_command=migration_commands.rails_migration_command(files, root),
        )
        version = detect_ruby_version(files, root, evidence)
        gems, install_files = frozenset(dependencies), _install_files(files, root, file_names)
        build = RubyBuild(version, command, file_names, gems, install_files, _has_assets(files, root))
        outline = replace(
            outline,
            render_dockerfile=lambda port, env: generate_ruby_dockerfile(replace(build, port=port, env=env)),
            workers=() if start else _sidekiq_workers(outline, build),
        )
        return build_project_profile(outline, evidence)


def _install_files(files: RepoFiles, root: str, file_names: frozenset[str]) -> tuple[str, ...]:
    """Return the files that suffice to install the gems; none if the Gemfile needs the whole source tree."""
    text = files.text(join_path(root, "Gemfile")) if "Gemfile" in file_names else None
    if text is None or _READS_OTHER_FILES.search(text[:200_000]):
        return ()
    return tuple(n for n in ("Gemfile", "Gemfile.lock", ".ruby-version", ".tool-versions") if n in file_names)


def _read_gems(files: RepoFiles, manifest: str) -> dict[str, int | None]:
    text = (files.text(manifest) or "")[:200_000]
    return {found[1]: line_number_at(text, found.start(1)) for found in find_regex_matches(_GEM, text)}


def _list_entry_points(
    root: str, code: ScannedSources, framework: FrameworkSpec | None, prefix: str
) -> list[EntryPoint]:
    """Return a candidate for each source file. A Sinatra class that nothing runs is started from the command line."""
    candidates = []
    for path, text in code.texts.items():
        name, serves = strip_root_prefix(root, path), _SERVER.search(text)
        command = f"ruby {shlex.quote(name)}" + (" -o 0.0.0.0 -p ${PORT:-4567}" if framework is FRAMEWORKS[2] else "")
        if app_class := None if serves else _SINATRA_CLASS.search(text):
            command = shlex.join(("ruby", "-r", f"./{name}", "-e", f"{app_class[1]}.run!"))
        elif name.endswith(".ru"):
            command, serves = (
                f"rackup {shlex.quote(name)} -o 0.0.0.0 -p ${{PORT:-3000}}",
                re.search(r"(?m)^run\b", text),
            )
        runs = _PROGRAM.search(text) or ("/" not in name and has_entry_name(name, PROGRAM_NAMES))
        signal = Signal.SERVER if serves or app_class else Signal.PROGRAM if runs else Signal.NONE
        imports = frozenset(
            normpath(join_path(base, found[1].removesuffix(".rb") + ".rb"))
            for found in find_regex_matches(_REQUIRE, text)
            for base in (dirname(path), root, join_path(root, "lib"))
        )
        passive = not (serves or _PROGRAM.search(text)) and re.search(r"(?m)^(?:class|module) ", text) is not None
        if not is_auxiliary_file(root, path):
            candidates.append(EntryPoint(path, prefix + command, signal, imports, passive))
    return candidates


def _framework_start_command(
    file_names: frozenset[str], framework: FrameworkSpec | None, *, bundled: bool
) -> tuple[str, str] | None:
    """Return the start command of Rails or Rack and the file that it is derived from, or None."""
    prefix = "bundle exec " if bundled else ""
    if framework and framework.name == "rails":
        return (
            "bundle exec rails server -b 0.0.0.0 -p ${PORT:-3000}",
            "config.ru" if "config.ru" in file_names else "Gemfile",
        )
    if "config.ru" in file_names:
        return (
            f"{prefix}rackup config.ru -o 0.0.0.0 -p ${{PORT:-3000}}",
            "config.ru",
        )
    return None


def _sidekiq_workers(outline: DetectedService, build: RubyBuild) -> tuple[ProjectProfile, ...]:
    """Return a Sidekiq worker to run alongside the web server, if the project depends on Sidekiq."""
    start = "bundle exec sidekiq"
    if "sidekiq" not in outline.dependencies or outline.start == start:
        return ()
    dockerfile = generate_ruby_dockerfile(replace(build, start=start))
    worker = replace(
        outline, start=start, framework=FRAMEWORKS[-1], kind="worker", render_dockerfile=lambda port, env: dockerfile
    )
    return (build_project_profile(worker, EvidenceCollector()),)


def detect_ruby_version(files: RepoFiles, root: str, evidence: EvidenceCollector) -> str:
    """Return the Ruby `major.minor` version from the version files, the Gemfile or its lock file."""
    if requested := find_pinned_tool_version(files, root, "ruby", (".ruby-version",), evidence):
        return to_major_minor(requested)
    for name, pattern in (
        ("Gemfile", _RUBY_DIRECTIVE),
        ("Gemfile.lock", re.compile(r"^\s{1,9}ruby ([\d.]{1,12})", re.M)),
    ):
        path = join_path(root, name)
        found = pattern.search((files.text(path) or "")[:200_000])
        number = VERSION_NUMBER.search(found[1]) if found else None
        if found and number:
            evidence.add("version", number[1], path, find_line_number(files.text(path), found[0].strip()))
            return to_major_minor(number[1])
    return DEFAULT_VERSION


def _has_assets(files: RepoFiles, root: str) -> bool:
    return bool(files.paths(join_path(root, "app/assets"), 3) or files.paths(join_path(root, "app/javascript"), 3))
