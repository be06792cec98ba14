"""Detector for Ruby projects: Rails, Sinatra, other Rack applications, Sidekiq and scripts."""

import re
from dataclasses import replace

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.ruby import RubyBuild, generate_ruby_dockerfile
from iarnet.analysis.ecosystems import migration_commands
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    find_regex_matches,
    join_path,
    line_number_at,
    list_file_names,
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
_ENTRY_FILES = ("app.rb", "main.rb", "server.rb", "application.rb", "bot.rb", "worker.rb", "index.rb")


class RubyDetector:
    """Detects Ruby projects."""

    name = "ruby"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile for a Gemfile, a `config.ru` or a conventional entry file, or None."""
        file_names = list_file_names(files, root)
        entry = next((name for name in _ENTRY_FILES if name in file_names), None)
        bundled = "Gemfile" in file_names
        if not (bundled or entry or ("config.ru" in file_names)):
            return None
        evidence = EvidenceCollector()
        manifest = join_path(root, "Gemfile" if bundled else entry or "config.ru")
        dependencies = _read_gems(files, manifest) if bundled else {}
        code = scan_sources(files, root, SOURCE_PATTERNS, ("Gemfile",))
        framework = match_framework(FRAMEWORKS, dependencies) or (
            FRAMEWORKS[2] if "sinatra" in _required_libraries(code) else None
        )
        default_start = _default_start_command(file_names, framework, entry, bundled=bundled)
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
        )
        version = detect_ruby_version(files, root, evidence)
        step = migration_commands.rails_migration_command(files, root) if _SERVER_COMMAND.search(command) else ""
        full_command = migration_commands.prepend_migration(
            command, step, migration_commands.read_procfile_text(files, root)
        )
        gems, install_files = frozenset(dependencies), _install_files(files, root, file_names)
        build = RubyBuild(version, full_command, file_names, gems, install_files, _has_assets(files, root))
        outline = replace(
            outline,
            render_dockerfile=lambda port, env: generate_ruby_dockerfile(replace(build, port=port, env=env)),
            workers=() if start else _sidekiq_workers(outline, build),
        )
        return build_project_profile(outline, evidence)


_SERVER_COMMAND = re.compile(r"\b(?:rails s(?:erver)?|puma|rackup|unicorn|thin|passenger|falcon)\b")


def _install_files(files: RepoFiles, root: str, file_names: frozenset[str]) -> tuple[str, ...]:
    """Return the files that suffice to install the gems; none if the Gemfile needs the whole source tree."""
    text = files.text(join_path(root, "Gemfile")) if "Gemfile" in file_names else None
    if text is None or _READS_OTHER_FILES.search(text[:200_000]):
        return ()
    return tuple(n for n in ("Gemfile", "Gemfile.lock", ".ruby-version", ".tool-versions") if n in file_names)


def _read_gems(files: RepoFiles, manifest: str) -> dict[str, int | None]:
    text = (files.text(manifest) or "")[:200_000]
    return {found[1]: line_number_at(text, found.start(1)) for found in find_regex_matches(_GEM, text)}


def _required_libraries(code: ScannedSources) -> str:
    return " ".join(
        re.findall(r"require\s{0,20}\(?\s{0,20}[\"']([\w/-]{1,60})", "".join(list(code.texts.values())[:20]))
    )


def _default_start_command(
    file_names: frozenset[str], framework: FrameworkSpec | None, entry: str | None, *, bundled: bool
) -> tuple[str, str] | None:
    """Return the default start command and the file that it is derived from."""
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
    if entry and framework and framework.name == "sinatra":
        return f"{prefix}ruby {entry} -o 0.0.0.0 -p ${{PORT:-4567}}", entry
    if entry:
        return f"{prefix}ruby {entry}", entry
    return ("bundle exec sidekiq", "Gemfile") if framework and framework.name == "sidekiq" else None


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
