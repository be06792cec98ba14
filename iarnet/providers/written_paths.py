"""The rules that tell data from the other files that a container writes. Pure.

A pattern matches a path and everything below it. One without a leading slash matches at any depth, and `*` stands
for any part of one name.
"""

import posixpath
import re
from collections.abc import Callable, Collection, Iterable, Mapping

from iarnet.models.written_files import (
    MAX_DIRECTORIES,
    MAX_DIRECTORY_LENGTH,
    SHARED_DIRECTORIES,
    FileScan,
    WrittenData,
    is_within,
)

NEVER_DATA = {
    "temporary files": "/tmp /var/tmp /run /var/run /var/lock /dev /proc /sys",
    "logs": "/var/log",
    "generated configuration": """/etc/alternatives /etc/apk /etc/apt /etc/ca-certificates /etc/cron* /etc/default
        /etc/fonts /etc/pki /etc/profile.d /etc/ssl/certs /etc/s6* /etc/services.d /etc/supervisor* /etc/apache2
        /etc/httpd /etc/nginx /etc/php* /etc/kafka /etc/mysql /etc/postgresql /etc/rabbitmq""",
    "system": """/bin /sbin /usr/bin /usr/sbin /usr/lib /usr/lib64 /usr/libexec /usr/include /usr/share/doc
        /usr/share/man /usr/local/bin /usr/local/etc /usr/local/lib /lib/apk /lib/*-linux-* /var/lib/apt
        /var/lib/dpkg""",
    "caches": """/var/cache .cache __pycache__ .pytest_cache .next .nuxt .svelte-kit .vite .turbo .parcel-cache
        bootstrap/cache storage/framework""",
    "installed packages": """node_modules site-packages .venv .npm .yarn .pnpm-store .bun .m2 .gradle .nuget .cargo
        .composer .bundle /go/pkg /usr/local/bundle /usr/local/cargo""",
    "state of servers": """/var/lib/nginx /var/lib/apache2 /var/lib/php /usr/local/tomcat/work /config/caddy
        /var/lib/neo4j/bin /var/lib/neo4j/conf /var/lib/neo4j/labs /var/lib/neo4j/lib /var/lib/neo4j/licenses
        /var/lib/neo4j/products /var/lib/neo4j/run /var/lib/neo4j/*.txt /var/lib/neo4j/*/README.txt
        /var/lib/neo4j/packaging_info""",
    "state of tools": """.*_history .dbshell .mongodb .erlang.cookie .gunicorn .pm2 .java .dotnet .lesshst .viminfo
        .wget-hsts .config/configstore .config/go .config/nextjs-nodejs .streamlit/machine_id*""",
}
"""These are never saved."""

RARELY_DATA = {
    "temporary files": "tmp temp .tmp *_temp *.tmp *.swp",
    "logs": "log logs *.log *.log.* nohup.out",
    "caches": "cache caches *.cache *.pyc staticfiles celerybeat-schedule*",
    "state of processes": "*.pid *.sock *.lock",
}
"""These are saved only in a directory that has data, where they may be uploads or a database's write-ahead log."""

_DATA_DIRECTORY = re.compile(r"(?i)uploads?|media|attachments|storage|data|files")
_GENERATED_NAME = re.compile(r"\d[\d_-]*|[0-9a-f-]{8,}")
_MAX_SIBLINGS = 4
_UPLOAD_DIRECTORY = re.compile(r"(?i)(?:.*[-_])?upload(?:s|ed)?(?:[-_].*)?|attachments")
_BUILD_DIRECTORY = re.compile(r"_?build|dist|out|target|\.output|vendor")
_TOOL_DIRECTORY = re.compile(r"/\.(?!data/|local/)[^/]*/")
"""A hidden directory, such as the profile of a headless browser."""
_DATABASE_NAME = re.compile(r"(?i)\.(?:db3?|s3db|sqlite3?|b?bolt|boltdb|duckdb|litedb|mdb|nedb|realm)\Z")
_DATABASE_HEADER = re.compile(rb"SQLite format 3\x00|H:2,|.{16}\xed\xda\x0c\xed|.{8}DUCK", re.DOTALL)
"""The magic numbers of SQLite (https://www.sqlite.org/fileformat.html), H2's MVStore, bbolt and DuckDB."""
SOURCE_SUFFIXES = "[cm]?js|jsx|tsx?|vue|css|html|pyc?|php|rb|sh|jar|class"
_SOURCE_NAME = re.compile(rf"\.(?:{SOURCE_SUFFIXES})\Z")
_JOURNAL_SUFFIX = re.compile(r"(?:-wal|-shm|-journal|\.wal)\Z")
_PAGE_BYTES = 512
"""The size of each of these databases is a multiple of this."""
_MAX_HEADERS = 16
HEADER_BYTES = 20


def _compile(rules: dict[str, str]) -> re.Pattern[str]:
    patterns = (
        ("^" if each.startswith("/") else "/") + re.escape(each).replace(r"\*", "[^/]*")
        for each in " ".join(rules.values()).split()
    )
    return re.compile(rf"(?:{'|'.join(patterns)})(?:/|\Z)")


_NEVER, _RARELY = _compile(NEVER_DATA), _compile(RARELY_DATA)


def is_ignored(path: str, include: Collection[str] = ()) -> bool:
    """Return whether nothing at or below a path is saved. No rule applies to the directories in `include`."""
    return bool(_NEVER.search(path)) and not any(is_within(path, each) or is_within(each, path) for each in include)


def is_ignored_below(path: str, root: str) -> bool:
    """Return `is_ignored` for a path below `root`, even if that lies in one of the system's directories."""
    return is_ignored(path if root == "/" else "/root" + path.removeprefix(root))


def is_data(path: str, include: Collection[str] = ()) -> bool:
    """Return whether a written file is a reason to save its directory."""
    # Entrypoints rewrite files such as /etc/passwd, whereas a program's state has a directory of its own.
    is_noise = _NEVER.search(path) or _RARELY.search(path) or posixpath.dirname(path) == "/etc"
    return not is_noise or any(is_within(path, each) for each in include)


def is_source(path: str) -> bool:
    """Return whether a file is evidently code, and not an upload."""
    return bool(_SOURCE_NAME.search(path)) and not _find_data_directory(path)


def is_covered(path: str, directories: Collection[str]) -> bool:
    """Return whether a path belongs to one of the directories. The root stands only for the files directly in it."""
    return any(is_within(path, each) if each != "/" else posixpath.dirname(path) == "/" for each in directories)


def select_directories(files: Iterable[str]) -> tuple[str, ...]:
    """Return the directories that should be volumes, so that they hold these files and later ones of their kind."""
    found = {_select_directory(parent) for parent in {posixpath.dirname(file) for file in files}}
    for depth in range(max((each.count("/") for each in found), default=0), 1, -1):
        siblings: dict[str, set[str]] = {}
        for each in (each for each in found if each.count("/") == depth):
            siblings.setdefault(posixpath.dirname(each), set()).add(each)
        is_crowded = len(found) > MAX_DIRECTORIES
        for parent, children in siblings.items():
            if is_crowded or (len(children) > _MAX_SIBLINGS and parent not in SHARED_DIRECTORIES):
                found -= children
                found.add(parent)
    return tuple(sorted(each for each in found if found.isdisjoint(list_ancestors(each))))[:MAX_DIRECTORIES]


def summarize_files(
    sizes: Mapping[str, int | None],
    include: Collection[str],
    read_header: Callable[[str], bytes],
    total_bytes: int = 0,
) -> tuple[FileScan, list[str]]:
    """Return the result of a scan and the paths to save, given the written paths that are not ignored.

    `total_bytes` is reported if a size is unknown. The other arguments are those of `is_data` and `classify_files`.
    """
    data = {path for path, size in sizes.items() if size != 0 and is_data(path, include)}
    requested = [f"{each}/." for each in include if any(is_within(path, each) for path in sizes)]
    directories = select_directories([*data, *requested])
    selected = {path: size for path, size in sizes.items() if path in data or is_covered(path, directories)}
    size_bytes = total_bytes if None in selected.values() else sum(filter(None, selected.values()))
    candidates = (path for path in data if is_data(path) or path.rpartition("/")[0] in include)
    evident, others = classify_files({path: sizes[path] for path in candidates}, read_header)
    return FileScan(directories=directories, data=evident, other_directories=others, size_bytes=size_bytes), [
        *selected
    ]


def classify_files(
    sizes: Mapping[str, int | None], read_header: Callable[[str], bytes]
) -> tuple[WrittenData, tuple[str, ...]]:
    """Return the evident data among written files, and the directories of the other files.

    Args:
        sizes: The size in bytes, or None if it is unknown, of each path for which `is_data` holds.
        read_header: Returns the first `HEADER_BYTES` of a file. It is called for a few files only.
    """
    paths = sorted((each for each in sizes if not _TOOL_DIRECTORY.search(each)), key=lambda p: (p.count("/"), p))
    stored = {path: directory for path in paths if (directory := _find_data_directory(path))}
    usable = [each for each in paths if _is_usable(each)]
    paged = [each for each in usable if not (_DATABASE_NAME.search(each) or (sizes[each] or 0) % _PAGE_BYTES)]
    paged.sort(key=lambda each: (each in stored, "." in posixpath.basename(each) and sizes[each] is None))
    databases = [each for each in usable if _DATABASE_NAME.search(each)]
    databases += [each for each in paged[:_MAX_HEADERS] if _DATABASE_HEADER.match(read_header(each))]
    data = WrittenData(
        databases=tuple(sorted(databases, key=stored.__contains__)[:MAX_DIRECTORIES]),
        directories=tuple(sorted({*stored.values()})[:MAX_DIRECTORIES]),
    )
    located = tuple(data.locations)
    others = (each for each in sizes if not is_covered(_JOURNAL_SUFFIX.sub("", each), located))
    return data, select_directories(others)


def list_ancestors(path: str) -> list[str]:
    """Return the directories above an absolute path, without the root, outermost first."""
    names = path.split("/")
    return ["/".join(names[:end]) for end in range(2, len(names))]


def _find_data_directory(path: str) -> str:
    """Return the outermost directory above a file whose name stands for data, or "". Builds have `static/media`."""
    is_built = False
    for directory in filter(_is_usable, list_ancestors(path)):
        name = posixpath.basename(directory)
        if _UPLOAD_DIRECTORY.fullmatch(name) or (_DATA_DIRECTORY.fullmatch(name) and not is_built):
            return directory
        is_built = is_built or bool(_BUILD_DIRECTORY.fullmatch(name))
    return ""


def _is_usable(path: str) -> bool:
    return path.isprintable() and "\ufffd" not in path and len(path) <= MAX_DIRECTORY_LENGTH


def _select_directory(parent: str) -> str:
    """Cut a path such as `/app/uploads/2026/12` where its names begin to vary."""
    path = ""
    for name in parent.split("/")[1:]:
        if not _is_usable(f"{path}/{name}") or (path and _GENERATED_NAME.fullmatch(name)):
            break
        path += f"/{name}"
        if _DATA_DIRECTORY.fullmatch(name):
            break
    return path or "/"
