"""A guestbook that keeps its entries in a managed PostgreSQL database. It runs as an ordinary user."""

import json
from pathlib import Path
from typing import Any

from tests.support.node.repository import Repository, repository

# The hosts reach no package index, so psql and its libraries take the place of a driver.
_DOCKERFILE = """
FROM postgres:15 AS client
RUN mkdir /client && psql=/usr/lib/postgresql/15/bin/psql && cp $psql $(ldd $psql | grep -o '/[^ ]*') /client
FROM busybox:stable
COPY --from=client /client /client
COPY www /www
USER 1000:1000
STOPSIGNAL KILL
CMD ["httpd", "-f", "-p", "8000", "-h", "/www"]
"""
_CLIENT_PROGRAMS = {
    "sql": 'exec /client/ld-linux* --library-path /client /client/psql "$DATABASE_URL" -qAt -v ON_ERROR_STOP=1 "$@"',
    "respond": r"""body=$("$@" 2>&1) || printf 'Status: 500 Failed\r\n'
printf 'Content-Type: text/plain\r\n\r\n%s' "$body"
""",
}
_PROGRAMS = {
    "report": '''echo "INSERT INTO reports VALUES (:'mounts')" | /www/sql -v "mounts=$(cat /proc/self/mountinfo)"''',
    "cgi-bin/index.cgi": "exec /www/respond echo Welcome",
    "cgi-bin/sign": 'exec /www/respond /www/sql -c "INSERT INTO entries VALUES ($((QUERY_STRING)))"',
    "cgi-bin/entries": 'exec /www/respond /www/sql -c "SELECT number FROM entries ORDER BY number"',
    "cgi-bin/reports": 'exec /www/respond /www/sql -c "SELECT mounts FROM reports"',
}
CREATE_TABLES = ("/www/sql", "-c", "CREATE TABLE entries (number int); CREATE TABLE reports (mounts text)")
"""The command that prepares the database."""


def create_guestbook(directory: Path, web: dict[str, Any], database: dict[str, Any], **sections: Any) -> Repository:
    """Create the repository, with further keys for its component `web`, its resource `entries` and its file.

    `/cgi-bin/sign?N` stores a number, and `/cgi-bin/entries` lists them. The program `/www/report` stores the mounts
    of its container, and `/cgi-bin/reports` lists those.
    """
    component = {"kind": "web", "root": ".", "ports": [8000], "health": {"type": "http", "path": "/health"}}
    manifest = {
        "components": {"web": component | web},
        "resources": {"entries": {"type": "postgres", "settings": {"version": "15"}} | database},
        "bindings": [{"resource": "entries"}],
    }
    return create_postgres_client(directory, manifest | sections, _PROGRAMS)


def create_postgres_client(directory: Path, manifest: dict[str, Any], programs: dict[str, str]) -> Repository:
    """Create a web server on port 8000, whose shell scripts can call `/www/sql` and `/www/respond`."""
    source = repository(directory, Dockerfile=_DOCKERFILE, www__health="", iarnet_DOT_yaml=json.dumps(manifest))
    for name, program in (_CLIENT_PROGRAMS | programs).items():
        source.write(f"www/{name}", f"#!/bin/sh\n{program}\n")
        (directory / "www" / name).chmod(0o755)
    source.commit()
    return source
