"""Wheels of the next minor version: the real wheel, with one more migration and optionally a defect."""

import zipfile
from collections.abc import Mapping
from pathlib import Path

from iarnet import __version__
from iarnet.store.schema_upgrade import HEAD_REVISION
from tests.support.migrations import ADD_COLUMN, render_migration
from tests.support.node.servers import Lab, Server

DATA = "/var/lib/iarnet/.local/share/iarnet"
NEXT_VERSION = "{}.{}.0".format(__version__.split(".")[0], int(__version__.split(".")[1]) + 1)

BROKEN_API = {
    "api/app.py": f"""
def create_app(context):
    import sqlite3
    sqlite3.connect("{DATA}/temporal/temporal.db", timeout=60).execute("CREATE TABLE written_on_trial (id)")
    raise RuntimeError("this build is broken")
"""
}
"""Fails after the migration and the start of Temporal, and leaves a trace in Temporal's database."""

_QUERY = (
    "import sqlite3, sys; print(*(row[0] for row in sqlite3.connect(sys.argv[1], uri=True).execute(sys.argv[2])))"
)


def build_next_wheel(
    lab: Lab, name: str, additions: Mapping[str, str] | None = None, *, is_compatible: bool = False
) -> str:
    """Write the wheel `name` on the laptop, and return its path. `additions` are appended to its files."""
    (source,) = lab.home.glob("downloads/iarnet-*.whl")
    revision, script = render_migration(ADD_COLUMN, is_compatible=is_compatible)
    additions = {"share/iarnet/iarnet@.service": f"# {name}\n", **(additions or {})}
    replacements = {
        "iarnet/__init__.py": (__version__, NEXT_VERSION),
        ".dist-info/METADATA": (f"\nVersion: {__version__}", f"\nVersion: {NEXT_VERSION}"),
        "iarnet/store/schema_upgrade.py": (f'HEAD_REVISION = "{HEAD_REVISION}"', f'HEAD_REVISION = "{revision}"'),
    }
    with zipfile.ZipFile(source) as old, zipfile.ZipFile(target := lab.home / f"{name}.whl", "w") as new:
        files = {path.replace(f"-{__version__}.", f"-{NEXT_VERSION}."): old.read(path) for path in old.namelist()}
        files["iarnet/store/migrations/versions/added.py"] = script.encode()
        for ending, (before, after) in replacements.items():
            path = _find_file(files, ending)
            assert before.encode() in files[path]
            files[path] = files[path].replace(before.encode(), after.encode())
        for ending, text in additions.items():
            files[_find_file(files, ending)] += text.encode()
        files[_find_file(files, ".dist-info/RECORD")] = "".join(f"{path},,\n" for path in files).encode()
        for path, content in files.items():
            new.writestr(path, content)
    return str(target)


def read_installation(server: Server) -> tuple[str, str, bool]:
    """Return a server's version, the revision of its store, and whether Temporal has the trace of `BROKEN_API`."""
    revision = _query(server, "iarnet.db", "SELECT version_num FROM alembic_version")
    tables = _query(server, "temporal/temporal.db", "SELECT name FROM sqlite_master").split()
    return read_version(server), revision, "written_on_trial" in tables


def read_version(server: Server) -> str:
    """Return the version that a server's service starts."""
    return Path(server.run("readlink", "/usr/local/bin/iarnet")).parts[-3].partition("-")[0]


def _query(server: Server, file: str, statement: str) -> str:
    as_node = ("runuser", "-u", "iarnet", "--")
    return server.run(*as_node, "python3", "-c", _QUERY, f"file:{DATA}/{file}?mode=ro", statement).strip()


def _find_file(files: Mapping[str, bytes], ending: str) -> str:
    (path,) = [ending] if ending in files else [path for path in files if path.endswith(ending)]
    return path
