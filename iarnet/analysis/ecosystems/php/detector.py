"""Detector for PHP applications with or without Composer: Laravel, Symfony, WordPress, others and plain scripts."""

import re
from dataclasses import replace
from posixpath import normpath
from typing import Any

from iarnet.analysis.backing_services import find_service_by_env
from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.php import APACHE_COMMAND, PhpBuild, generate_php_dockerfile
from iarnet.analysis.ecosystems import migration_commands, start_commands
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    get_nested_mapping,
    get_nested_string,
    join_path,
    list_file_names,
    read_json,
)
from iarnet.analysis.ecosystems.php.document_root import find_document_root, find_landing_page_directory
from iarnet.analysis.ecosystems.php.platform_requirements import collect_php_extensions, select_php_version
from iarnet.analysis.ecosystems.profile_builder import (
    DetectedService,
    FrameworkSpec,
    build_library_profile,
    build_project_profile,
    match_framework,
)
from iarnet.analysis.ecosystems.scan_results import EnvVarRead
from iarnet.analysis.ecosystems.source_patterns import SourceScanPatterns, scan_sources
from iarnet.analysis.generated_secrets import is_generatable_secret_key
from iarnet.models.component import ComponentKind

_DEFAULT_PORT = 8080
FRAMEWORKS = (
    FrameworkSpec("laravel", ("laravel/framework", "laravel/laravel"), serves_html=True),
    FrameworkSpec("lumen", ("laravel/lumen-framework",)),
    FrameworkSpec("symfony", ("symfony/framework-bundle", "symfony/symfony"), serves_html=True),
    FrameworkSpec("wordpress", ("roots/wordpress", "johnpbloch/wordpress"), serves_html=True),
    FrameworkSpec("drupal", ("drupal/core", "drupal/core-recommended"), serves_html=True),
    FrameworkSpec("codeigniter", ("codeigniter4/framework",), serves_html=True),
    FrameworkSpec("cakephp", ("cakephp/cakephp",), serves_html=True),
    FrameworkSpec("yii", ("yiisoft/yii2", "yiisoft/yii"), serves_html=True),
    FrameworkSpec("slim", ("slim/slim",)),
    FrameworkSpec("laminas", ("laminas/laminas-mvc", "mezzio/mezzio"), serves_html=True),
)
_WORDPRESS_FILES = ("wp-load.php", "wp-config-sample.php", "wp-config.php", "wp-settings.php")
SOURCE_PATTERNS = SourceScanPatterns(
    (".php",),
    re.compile(
        r"(?:\b(?:getenv|env)\(\s{0,20}|\$_(?:ENV|SERVER)\[\s{0,20})[\"'](?P<name>[A-Z][A-Z0-9_]{1,80})[\"']"
        r"(?:\s{0,9}[\]\)]?\s{0,9}(?:,|\?\?|\?:)\s{0,9}[\"']?(?P<default>[\w./:@-]{1,100})[\"']?)?"
    ),
    route=re.compile(r"(?:Route::|->)get\(\s{0,9}[\"'](?P<path>/?[\w/-]{1,60})[\"']"),
)
_REQUEST_VARIABLES = re.compile(
    r"(?:HTTP|REQUEST|SERVER|REMOTE|SCRIPT|DOCUMENT|QUERY|PATH|PHP)_\w{1,80}|HTTPS|argv|argc"
)
_SYMFONY_ENV = r"%env\((?:\w{1,20}:){0,4}([A-Z][A-Z0-9_]{1,80})\)%"
"""Symfony's syntax for an environment variable in a config file."""
_DRIVERS = {"mysql": "mysql", "mariadb": "mysql", "pgsql": "pg", "postgres": "pg", "postgresql": "pg"}
_CONNECTION = re.compile(r"^(?:DB_CONNECTION|DATABASE_URL)[ \t]{0,20}=[ \t]{0,20}[\"']?(\w{1,20})", re.MULTILINE)
_DB_HOST = re.compile(r"^DB_HOST[ \t]{0,20}=", re.MULTILINE)
"""`DB_HOST` without a connection type implies MySQL."""
_DSN = re.compile(r"^(?!\s{0,40}(?:;|#|//|\*))[^\n]{0,300}?[\"'](mysql|pgsql):host=", re.MULTILINE)
"""A PDO DSN outside a comment; comments often list examples for several databases."""
_MYSQLI = re.compile(r"\bmysqli(?:_connect)?\s{0,9}\(")
_PORT = re.compile(r"^(?:APP_PORT|PORT)[ \t]{0,20}=[ \t]{0,20}[\"']?(\d{2,5})\b", re.MULTILINE)


class PhpDetector:
    """Detects PHP applications."""

    name = "php"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile for a `composer.json` or a document root with PHP scripts, or None."""
        file_names = list_file_names(files, root)
        manifest = join_path(root, "composer.json")
        scripts = sorted(
            (name for name in file_names if name.endswith(".php")), key=lambda name: (name != "index.php", name)
        )
        document_root = find_document_root(files, root)
        if "composer.json" not in file_names and document_root is None and not (start and scripts):
            return None
        if document_root is None and "artisan" in file_names:
            document_root = "public"
        evidence = EvidenceCollector()
        composer = read_json(files, manifest, strict=True) if "composer.json" in file_names else {}
        dependencies = _dependencies(files, root, composer)
        if document_root is None and not start:
            return build_library_profile(root, "php", dependencies, evidence)
        framework = _detect_framework(dependencies, file_names)
        code = scan_sources(files, root, SOURCE_PATTERNS, ("composer.json",))
        code.facts.env = [read for read in code.facts.env if not _REQUEST_VARIABLES.fullmatch(read.name)]
        for found in files.grep(_SYMFONY_ENV, join_path(root, "config"), (".yaml",)):
            if is_generatable_secret_key(found.groups[0]):
                code.facts.record_env(found.groups[0], found.path, found.line)
        if framework and framework.name in _MULTI_DRIVER_FRAMEWORKS:
            choices = _selected_drivers(files, root, code.facts.env)
            code.facts.env = [
                read
                for read in code.facts.env
                if not (_is_in_framework_config(read, root) and _is_for_unused_driver(read, choices))
            ]
            dependencies = {n: line for n, line in dependencies.items() if choices & _CLIENTS.get(n, choices)}
        dsn_drivers = {name for text in code.texts.values() for name in _DSN.findall(text)}
        dependencies |= {_DRIVERS[name]: None for name in dsn_drivers}
        if any(_MYSQLI.search(text) for text in code.texts.values()):
            dependencies |= {"ext-mysqli": None}
        file = join_path(root, "index.php" if document_root in (".", None) else f"{document_root}/index.php")
        fallback_file = manifest if composer or not scripts else join_path(root, scripts[0])
        serves = start is None or _is_server_command(start)
        build = PhpBuild(
            select_php_version(files, root, composer, evidence),
            APACHE_COMMAND if serves else start or "",
            document_root or ".",
            collect_php_extensions(files, root, composer, dependencies, framework),
            uses_composer="composer.json" in file_names and not _has_vendored_packages(files, root, composer),
            assets=_asset_script(files, root),
            laravel=framework is not None and framework.name == "laravel",
            redirect_dir=find_landing_page_directory(files, root, document_root),
        )
        # The image omits the packages that Symfony's `dev` environment needs.
        fixed_env = {"APP_ENV": "prod"} if framework and framework.name == "symfony" else {}
        outline = DetectedService(
            root,
            "php",
            manifest if composer else file,
            build.start,
            framework=framework,
            file=file if files.exists(file) else fallback_file,
            line=1,
            facts=code.facts,
            dependencies=dependencies,
            kind=_component_kind(framework, serves=serves, start=start),
            migration_command=migration_commands.php_migration_command(files, root, dependencies),
            fixed_port=_configured_port(files, root) if serves else None,
            render_dockerfile=lambda port, env: generate_php_dockerfile(
                replace(build, port=port, env={**fixed_env, **env})
            ),
        )
        return build_project_profile(
            replace(outline, workers=() if start else _horizon_workers(outline, build)), evidence
        )


def _has_vendored_packages(files: RepoFiles, root: str, composer: dict[str, Any]) -> bool:
    """Return whether the vendor directory is committed; its packages may have been patched."""
    directory = get_nested_string(composer, "config", "vendor-dir") or "vendor"
    return files.exists(normpath(join_path(root, f"{directory}/autoload.php")))


def _dependencies(files: RepoFiles, root: str, composer: dict[str, Any]) -> dict[str, int | None]:
    """Return the Composer packages, plus the database driver that the `.env` example selects.

    Frameworks ship all drivers, so the packages alone don't identify the database.
    """
    text = files.text(join_path(root, "composer.json"))
    found = {
        str(name).lower(): find_line_number(text, f'"{name}"') for name in get_nested_mapping(composer, "require")
    }
    for name in _ENV_FILES:
        text = (files.text(join_path(root, name)) or "")[:50_000]
        connection = _CONNECTION.search(text)
        if connection or _DB_HOST.search(text):
            driver = _DRIVERS.get(connection[1]) if connection else "mysql"
            return found | ({driver: None} if driver else {})
    return found


def _selected_drivers(files: RepoFiles, root: str, reads: list[EnvVarRead]) -> set[str]:
    """Return the drivers that the project selects among those that the framework's configuration offers.

    For example, `CACHE_STORE=database` needs no Redis. The `.env` example overrides the defaults in the code.
    """
    example = next((text for name in _ENV_FILES if (text := files.text(join_path(root, name)))), "")[:50_000]
    example_values = dict(_DRIVER_VARIABLE.findall(example))
    defaults = dict(
        _DRIVER_VARIABLE.findall("\n".join(f"{read.name}={read.default}" for read in reads if read.default))
    )
    return {value.lower() for value in (defaults | example_values).values()} | {"*"}


def _is_for_unused_driver(read: EnvVarRead, choices: set[str]) -> bool:
    service = find_service_by_env(read.name)
    return service is not None and choices.isdisjoint({service.key, *service.images})


def _is_in_framework_config(read: EnvVarRead, root: str) -> bool:
    return "/config/" in f"/{read.file.removeprefix(join_path(root, ''))}".lower()


_MULTI_DRIVER_FRAMEWORKS = ("laravel", "lumen")
_CLIENTS = {"predis/predis": {"redis"}, "ext-redis": {"redis"}, "ext-memcached": {"memcached"}}
_ENV_FILES = (".env.example", ".env", ".env.dist")
_DRIVER_VARIABLE = re.compile(
    r"^([A-Z_]{1,40}_(?:CONNECTION|STORE|DRIVER))[ \t]{0,9}=[ \t]{0,9}[\"']?(\w{1,30})", re.MULTILINE
)


def _detect_framework(dependencies: dict[str, int | None], file_names: frozenset[str]) -> FrameworkSpec | None:
    if not file_names.isdisjoint(_WORDPRESS_FILES):
        return next(framework for framework in FRAMEWORKS if framework.name == "wordpress")
    return match_framework(FRAMEWORKS, dependencies)


def _is_server_command(start: str) -> bool:
    """Return whether the command starts a web server, which the generated image replaces with its own."""
    words = start_commands.split_command(start)
    server = words[:2] == ["php", "-S"] or "serve" in words or "server:run" in words or "server:start" in words
    return (
        server or words[:1] in (["apache2-foreground"], ["heroku-php-apache2"], ["php-fpm"]) or "heroku-php" in start
    )


def _component_kind(framework: FrameworkSpec | None, *, serves: bool, start: str | None) -> ComponentKind:
    if serves:
        return "api" if framework and not framework.serves_html else "web"
    words = start_commands.split_command(start or "")
    is_one_off = words[:1] == ["php"] and not re.search(r"queue|horizon|work|consume|schedule", start or "")
    return start_commands.infer_component_kind(start or "") or ("job" if is_one_off else "worker")


def _horizon_workers(outline: DetectedService, build: PhpBuild) -> tuple[ProjectProfile, ...]:
    """Return a Horizon worker for Laravel's queues, if the project depends on Horizon."""
    if "laravel/horizon" not in outline.dependencies:
        return ()
    start = "php artisan horizon"
    dockerfile = generate_php_dockerfile(replace(build, start=start))
    worker = replace(
        outline, start=start, kind="worker", fixed_port=None, render_dockerfile=lambda port, env: dockerfile
    )
    return (build_project_profile(worker, EvidenceCollector()),)


def _configured_port(files: RepoFiles, root: str) -> int:
    for name in (".env", ".env.example"):
        found = _PORT.search((files.text(join_path(root, name)) or "")[:50_000])
        if found and 1024 <= int(found[1]) < 65536:
            return int(found[1])
    return _DEFAULT_PORT


_IGNORED_ASSETS = re.compile(r"^/?public/(?:assets|build|css|dist|js)(?:/\*?)?$", re.MULTILINE)
_UNSUPPORTED_ASSET_TOOLS = re.compile(r"\"(?:node-sass|file:vendor|laravel-mix\": \"\D{0,2}[1-5]\.)")
"""Build tools that fail on current Node.js versions, or that need Composer to run first."""
_ASSET_SCRIPTS = ("production", "prod", "build")


def _asset_script(files: RepoFiles, root: str) -> str:
    """Return the npm script that builds the assets, or an empty string if they are committed or can't be built."""
    path = join_path(root, "package.json")
    text = (files.text(path) or "")[:100_000]
    if "vite" in text:
        return "build"
    ignored = (files.text(join_path(root, ".gitignore")) or "")[:20_000]
    scripts = get_nested_mapping(read_json(files, path), "scripts") if text else {}
    if not _IGNORED_ASSETS.search(ignored) or _UNSUPPORTED_ASSET_TOOLS.search(text):
        return ""
    return next((name for name in _ASSET_SCRIPTS if name in scripts), "")
