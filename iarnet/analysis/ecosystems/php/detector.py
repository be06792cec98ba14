"""PHP with or without Composer: Laravel, Symfony, WordPress, other frameworks, plain pages."""

import re
from dataclasses import replace
from posixpath import normpath
from typing import Any

from iarnet.analysis.base import Files, Profile
from iarnet.analysis.dockerfiles.php import START, PhpBuild, php_recipe
from iarnet.analysis.ecosystems import commands, migration_commands
from iarnet.analysis.ecosystems.code_facts import EnvRead
from iarnet.analysis.ecosystems.manifests import join, line_of, names, read_json, table, text_at
from iarnet.analysis.ecosystems.notes import Notes
from iarnet.analysis.ecosystems.php import assets
from iarnet.analysis.ecosystems.php import pages as php_pages
from iarnet.analysis.ecosystems.php.needs import extensions, version
from iarnet.analysis.ecosystems.program import Framework, Outline, chosen, library, profile
from iarnet.analysis.ecosystems.source_patterns import Signs, read_signs
from iarnet.analysis.keys import is_key
from iarnet.analysis.services import by_setting
from iarnet.models.component import ComponentKind

PORT = 8080
FRAMEWORKS = (
    Framework("laravel", ("laravel/framework", "laravel/laravel"), pages=True),
    Framework("lumen", ("laravel/lumen-framework",)),
    Framework("symfony", ("symfony/framework-bundle", "symfony/symfony"), pages=True),
    Framework("wordpress", ("roots/wordpress", "johnpbloch/wordpress"), pages=True),
    Framework("drupal", ("drupal/core", "drupal/core-recommended"), pages=True),
    Framework("codeigniter", ("codeigniter4/framework",), pages=True),
    Framework("cakephp", ("cakephp/cakephp",), pages=True),
    Framework("yii", ("yiisoft/yii2", "yiisoft/yii"), pages=True),
    Framework("slim", ("slim/slim",)),
    Framework("laminas", ("laminas/laminas-mvc", "mezzio/mezzio"), pages=True),
)
_WORDPRESS = ("wp-load.php", "wp-config-sample.php", "wp-config.php", "wp-settings.php")
SIGNS = Signs(
    (".php",),
    re.compile(
        r"(?:\b(?:getenv|env)\(\s{0,20}|\$_(?:ENV|SERVER)\[\s{0,20})[\"'](?P<name>[A-Z][A-Z0-9_]{1,80})[\"']"
        r"(?:\s{0,9}[\]\)]?\s{0,9}(?:,|\?\?|\?:)\s{0,9}[\"']?(?P<default>[\w./:@-]{1,100})[\"']?)?"
    ),
    route=re.compile(r"(?:Route::|->)get\(\s{0,9}[\"'](?P<path>/?[\w/-]{1,60})[\"']"),
)
_REQUEST = re.compile(r"(?:HTTP|REQUEST|SERVER|REMOTE|SCRIPT|DOCUMENT|QUERY|PATH|PHP)_\w{1,80}|HTTPS|argv|argc")
_CONFIGURED = r"%env\((?:\w{1,20}:){0,4}([A-Z][A-Z0-9_]{1,80})\)%"
"""Symfony's way to name a setting."""
_DRIVERS = {"mysql": "mysql", "mariadb": "mysql", "pgsql": "pg", "postgres": "pg", "postgresql": "pg"}
_CONNECTION = re.compile(r"^(?:DB_CONNECTION|DATABASE_URL)[ \t]{0,20}=[ \t]{0,20}[\"']?(\w{1,20})", re.MULTILINE)
_DATABASE = re.compile(r"^DB_HOST[ \t]{0,20}=", re.MULTILINE)
"""Without a connection of another kind, it is MySQL's."""
_DSN = re.compile(r"^(?!\s{0,40}(?:;|#|//|\*))[^\n]{0,300}?[\"'](mysql|pgsql):host=", re.MULTILINE)
"""Not in a comment, where examples of several databases may stand."""
_MYSQLI = re.compile(r"\bmysqli(?:_connect)?\s{0,9}\(")
_PORT = re.compile(r"^(?:APP_PORT|PORT)[ \t]{0,20}=[ \t]{0,20}[\"']?(\d{2,5})\b", re.MULTILINE)


class Php:
    name = "php"

    def recognise(self, files: Files, root: str, start: str | None = None) -> Profile | None:
        present = names(files, root)
        manifest = join(root, "composer.json")
        pages = sorted(
            (name for name in present if name.endswith(".php")), key=lambda name: (name != "index.php", name)
        )
        documents = php_pages.documents(files, root)
        if "composer.json" not in present and documents is None and not (start and pages):
            return None
        if documents is None and "artisan" in present:
            documents = "public"
        notes = Notes()
        composer = read_json(files, manifest, own=True) if "composer.json" in present else {}
        dependencies = _dependencies(files, root, composer)
        if documents is None and not start:
            return library(root, "php", dependencies, notes)
        framework = _framework(dependencies, present)
        code = read_signs(files, root, SIGNS, ("composer.json",))
        code.seen.env = [read for read in code.seen.env if not _REQUEST.fullmatch(read.name)]
        for found in files.grep(_CONFIGURED, join(root, "config"), (".yaml",)):
            if is_key(found.groups[0]):
                code.seen.read(found.groups[0], found.path, found.line)
        if framework and framework.name in _OFFERING:
            choices = _choices(files, root, code.seen.env)
            code.seen.env = [read for read in code.seen.env if not (_offered(read, root) and _spare(read, choices))]
            dependencies = {n: line for n, line in dependencies.items() if choices & _CLIENTS.get(n, choices)}
        named = {name for text in code.texts.values() for name in _DSN.findall(text)}
        dependencies |= {_DRIVERS[name]: None for name in named}
        if any(_MYSQLI.search(text) for text in code.texts.values()):
            dependencies |= {"ext-mysqli": None}
        file = join(root, "index.php" if documents in (".", None) else f"{documents}/index.php")
        other = manifest if composer or not pages else join(root, pages[0])
        serves = start is None or _serves(start)
        build = PhpBuild(
            version(files, root, composer, notes),
            START if serves else start or "",
            documents or ".",
            extensions(files, root, composer, dependencies, framework),
            composed="composer.json" in present and not _brings_packages(files, root, composer),
            assets=assets.script(files, root),
            laravel=framework is not None and framework.name == "laravel",
            tables=migration_commands.of_php(files, root, dependencies),
            front=php_pages.front(files, root, documents),
        )
        # What Symfony has for developers is not installed.
        settled = {"APP_ENV": "prod"} if framework and framework.name == "symfony" else {}
        outline = Outline(
            root,
            "php",
            manifest if composer else file,
            build.start,
            framework=framework,
            file=file if files.exists(file) else other,
            line=1,
            seen=code.seen,
            dependencies=dependencies,
            kind=_kind(framework, serves=serves, start=start),
            fixed=_port(files, root) if serves else None,
            recipe=lambda port, env: php_recipe(replace(build, port=port, env={**settled, **env})),
        )
        return profile(replace(outline, workers=() if start else _workers(outline, build)), notes)


def _brings_packages(files: Files, root: str, composer: dict[str, Any]) -> bool:
    """Some repositories have them among their own files, perhaps changed."""
    folder = text_at(composer, "config", "vendor-dir") or "vendor"
    return files.exists(normpath(join(root, f"{folder}/autoload.php")))


def _dependencies(files: Files, root: str, composer: dict[str, Any]) -> dict[str, int | None]:
    """With the driver that the settings for development name: frameworks bring all of them."""
    text = files.text(join(root, "composer.json"))
    found = {str(name).lower(): line_of(text, f'"{name}"') for name in table(composer, "require")}
    for name in _EXAMPLES:
        text = (files.text(join(root, name)) or "")[:50_000]
        said = _CONNECTION.search(text)
        if said or _DATABASE.search(text):
            driver = _DRIVERS.get(said[1]) if said else "mysql"
            return found | ({driver: None} if driver else {})
    return found


def _choices(files: Files, root: str, reads: list[EnvRead]) -> set[str]:
    """The drivers that the project chooses, of all that the framework's configuration offers: `CACHE_STORE=database`
    needs no Redis. What the example of the settings leaves out is as in the code."""
    example = next((text for name in _EXAMPLES if (text := files.text(join(root, name)))), "")[:50_000]
    said = dict(_CHOICE.findall(example))
    usual = dict(_CHOICE.findall("\n".join(f"{read.name}={read.default}" for read in reads if read.default)))
    return {value.lower() for value in (usual | said).values()} | {"*"}


def _spare(read: EnvRead, choices: set[str]) -> bool:
    service = by_setting(read.name)
    return service is not None and choices.isdisjoint({service.key, *service.images})


def _offered(read: EnvRead, root: str) -> bool:
    return "/config/" in f"/{read.file.removeprefix(join(root, ''))}".lower()


_OFFERING = ("laravel", "lumen")
_CLIENTS = {"predis/predis": {"redis"}, "ext-redis": {"redis"}, "ext-memcached": {"memcached"}}
_EXAMPLES = (".env.example", ".env", ".env.dist")
_CHOICE = re.compile(
    r"^([A-Z_]{1,40}_(?:CONNECTION|STORE|DRIVER))[ \t]{0,9}=[ \t]{0,9}[\"']?(\w{1,30})", re.MULTILINE
)


def _framework(dependencies: dict[str, int | None], present: frozenset[str]) -> Framework | None:
    if not present.isdisjoint(_WORDPRESS):
        return next(framework for framework in FRAMEWORKS if framework.name == "wordpress")
    return chosen(FRAMEWORKS, dependencies)


def _serves(start: str) -> bool:
    """Commands that start a server: ours takes its place."""
    words = commands.words(start)
    server = words[:2] == ["php", "-S"] or "serve" in words or "server:run" in words or "server:start" in words
    return (
        server or words[:1] in (["apache2-foreground"], ["heroku-php-apache2"], ["php-fpm"]) or "heroku-php" in start
    )


def _kind(framework: Framework | None, *, serves: bool, start: str | None) -> ComponentKind:
    if serves:
        return "api" if framework and not framework.pages else "web"
    words = commands.words(start or "")
    once = words[:1] == ["php"] and not re.search(r"queue|horizon|work|consume|schedule", start or "")
    return commands.kind_of(start or "") or ("job" if once else "worker")


def _workers(outline: Outline, build: PhpBuild) -> tuple[Profile, ...]:
    """Horizon runs the queues of Laravel."""
    if "laravel/horizon" not in outline.dependencies:
        return ()
    start = "php artisan horizon"
    recipe = php_recipe(replace(build, start=start))
    worker = replace(outline, start=start, kind="worker", fixed=None, recipe=lambda port, env: recipe)
    return (profile(worker, Notes()),)


def _port(files: Files, root: str) -> int:
    for name in (".env", ".env.example"):
        found = _PORT.search((files.text(join(root, name)) or "")[:50_000])
        if found and 1024 <= int(found[1]) < 65536:
            return int(found[1])
    return PORT
