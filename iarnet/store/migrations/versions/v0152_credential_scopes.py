"""Give existing credentials the scope in which they are used, and mark the variables that environments inherit."""

import json
import re
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import sqlalchemy as sa
from alembic import op

revision = "0152_from_0151"
down_revision = "0151_from_0150"

_PROJECT = r"(@projects/[^/]+/)?"
_NODE_SECRET = re.compile(r"(acme|authority|leases|tls)(/|$)|credentials/provider-")
_SERVER = re.compile(r"(https?|ssh)://[^/]+|[^@/:]+@(\[[^\]]*\]|[^@/:]*):")
_VARIABLE = re.compile(r"[^.]+\.(?:env|file|build\.args|build)\.(.+)")


def upgrade() -> None:
    """Add and fill `secrets.scope`, and set `inherit_variables` of each environment."""
    op.add_column("secrets", sa.Column("scope", sa.Text))
    _assign_scopes()
    _mark_variables()


def _assign_scopes() -> None:
    purposes, urls = {}, defaultdict[str, set[str]](set)
    for name, purpose, url in _list_uses():
        purposes[name] = purpose
        urls[name] |= {url} - {""}
    running = "SELECT r.revision FROM revisions r JOIN apps a ON a.name = r.app WHERE r.number >= a.revision"
    overrides = [*_read("SELECT settings FROM apps"), *(each.get("settings", {}) for each in _read(running))]
    mounted = {name for each in overrides for name in each.get("secrets", {}).values()}
    for key in op.get_bind().scalars(sa.text("SELECT name FROM secrets")).all():
        name = key.removesuffix("/")
        if _NODE_SECRET.match(name):
            purposes.setdefault(name, "node")
        elif re.match(f"{_PROJECT}credentials/", name) and name not in mounted:
            purposes.setdefault(name, "unassigned")
        if name in purposes:
            scope = {"purpose": purposes[name], "urls": sorted(urls[name]), "is_exposed": name in mounted}
            _write("UPDATE secrets SET scope = :document WHERE name = :key", key, scope)


def _list_uses() -> Iterator[tuple[str, str, str]]:
    """Yield the stored name, the purpose and the destination of each use. The last purpose of a name wins."""
    for registration in _read("SELECT registration FROM provider_registrations"):
        yield from ((name, "node", "") for name in registration.get("secrets", {}).values())
    for git in (*_read("SELECT git FROM apps"), *(each["git"] for each in _read("SELECT source FROM sources"))):
        # The whole server, because the store does not know the URLs of submodules.
        if git.get("credential") and (server := _SERVER.match(git["url"])):
            yield re.sub(f"^{_PROJECT}(credentials/)?", r"\1credentials/", git["credential"]), "git", server[0]
    for target in _read("SELECT target FROM backup_targets"):
        for name in filter(None, (target.get("access_key_secret"), target.get("secret_key_secret"))):
            yield name, "backup", "/".join(target["location"].split("/")[:4])


def _mark_variables() -> None:
    query = "SELECT e.app, e.environment, a.settings FROM environments e JOIN apps a ON a.name = e.app"
    for app, environment, settings in op.get_bind().execute(sa.text(query)).all():
        names = {found[1] for found in map(_VARIABLE.match, json.loads(settings).get("inherited", ())) if found}
        document = json.loads(environment) | {"inherit_variables": sorted(names)}
        _write("UPDATE environments SET environment = :document WHERE app = :key", app, document)


def _read(query: str) -> list[Any]:
    return [json.loads(text) for text in op.get_bind().scalars(sa.text(query))]


def _write(statement: str, key: str, document: object) -> None:
    op.get_bind().execute(sa.text(statement), {"key": key, "document": json.dumps(document)})
