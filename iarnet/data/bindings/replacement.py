"""Redirection of a database's clients to a resource. Their variables keep their names and formats. Pure."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from urllib.parse import unquote

from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.backing_services import classify_connection_env, find_service_by_image
from iarnet.analysis.dependency_edges import env_points_to_host
from iarnet.analysis.service_connections import ServiceConnection, resolve_connection
from iarnet.errors import InvalidInput
from iarnet.models.component import Component, EnvVar
from iarnet.models.resource_binding import ResourceBinding
from iarnet.models.resource_url import SCHEMES

SERVICE_TYPES = {
    "postgres": "postgres",
    "mysql": "mysql",
    "redis": "redis",
    "mongo": "mongodb",
    "rabbitmq": "rabbitmq",
}
"""The protocol of each backing service that can be replaced, as in `SCHEMES`."""

_URL = re.compile(
    r"(?P<scheme>[a-z+]+)://(?:(?P<user>[^:@/]*)(?P<password>:\{secret\})?@)?"
    r"(?P<host>\[[^\]]+\]|[^:/?]+)(?::(?P<port>[^/?]+))?(?P<path>/[^?]*)?(?P<query>\?.*)?"
)
# The keywords of libpq, ADO.NET and JDBC connection strings.
_KEYWORD = re.compile(
    r"(?i)(?P<key>(?:^|(?<=[;&?\s]))(?:(?P<host>host|server|data source)|(?P<port>port)"
    r"|(?P<user>user(?:name| id)?|uid)|(?P<password>password|pwd)|(?P<database>database|dbname))=)(?P<value>[^;&\s]*)"
)
_PARTS = ("host", "port", "user", "password", "database")
_SECRET = "{secret}"


@dataclass(frozen=True)
class ResourceAddress:
    """The parts of a resource's URL. `user`, `path` and `query` are percent-encoded, as is `url_secret`'s value."""

    scheme: str
    host: str
    port: str
    user: str
    path: str
    query: str
    url_secret: str | None
    secret: str | None

    @property
    def protocol(self) -> str:
        """The protocol that the scheme stands for."""
        return SCHEMES[self.scheme].type

    def get_part(self, part: str) -> str:
        """Return the host, port, user, password or database as a variable of its own holds it."""
        values = {"host": self.host.strip("[]"), "port": self.port, "password": _SECRET if self.secret else ""}
        return (values | {"user": unquote(self.user), "database": unquote(self.path[1:])})[part]


def find_resource_address(binding: ResourceBinding) -> ResourceAddress | None:
    """Return the address in the first of a binding's variables that is a URL with a known scheme."""
    for variable in binding.env:
        if (url := _URL.fullmatch(variable.value or "")) and url["scheme"] in SCHEMES:
            parts = {name: url[name] or "" for name in ("scheme", "host", "user", "path", "query")}
            port = url["port"] or str(SCHEMES[url["scheme"]].port)
            secret = binding.password_secret if url["password"] else None
            return ResourceAddress(**parts, port=port, url_secret=variable.secret, secret=secret)
    return None


def find_connection(database: Component) -> ServiceConnection | None:
    """Return the address and credentials of a component, or None unless it is a service that can be replaced."""
    service = find_service_by_image(database.image) if database.image else None
    if service is None or service.key not in SERVICE_TYPES:
        return None
    facts = {"image": database.image, "ports": database.ports, "command": database.command}
    env = {variable.name: variable for variable in database.env}
    return resolve_connection(ComponentDraft(database.name, facts=facts, env=env, service=service))


def list_address_variables(client: Component, database: Component) -> list[EnvVar]:
    """Return the variables of a component that contain one of a database's host names."""
    return [variable for variable in client.env if _points_to(variable, _list_hosts(database))]


def redirect_client(client: Component, database: Component, binding: ResourceBinding) -> Component:
    """Return a component whose variables lead to the binding's resource instead of `database`.

    Raises:
        InvalidInput: The resource speaks another protocol, or the component would not find it.
    """
    old, new = require_compatible(database, binding)
    hosts = _list_hosts(database)
    if not list_address_variables(client, database):
        raise _build_error(client, binding, f"none of its variables names {database.name}")
    env = tuple(_redirect_variable(variable, hosts, old, new) for variable in client.env)
    for variable in env:
        if _points_to(variable, hosts) and not _points_to(variable, [new.host]):
            raise _build_error(client, binding, f"its variable {variable.name} has an unknown format")
    # PostgreSQL's client libraries read the port from PGPORT, which the binding adds.
    has_port = any(new.port in (each.value or "") for each in env) or any(v.name == "PGPORT" for v in binding.env)
    if not has_port and new.port != str(old.port):
        raise _build_error(client, binding, f"none of its variables has the port of {database.name}")
    return client.model_copy(update={"env": env})


def require_compatible(database: Component, binding: ResourceBinding) -> tuple[ServiceConnection, ResourceAddress]:
    """Return the addresses of a component and of its replacement. Raises `InvalidInput` if their protocols differ."""
    if (old := find_connection(database)) is None:
        hint = "Only PostgreSQL, MySQL, MariaDB, Redis, MongoDB and RabbitMQ can be replaced."
        raise InvalidInput(f"{database.name} does not run a known database.", where="replaces", hint=hint)
    new, protocol = find_resource_address(binding), SERVICE_TYPES[old.service.key]
    if new is None or new.protocol != protocol:
        message = f"{binding.resource} cannot replace {database.name}, which speaks the protocol of {protocol}."
        raise InvalidInput(message, where="replaces", hint=f"Bind a resource of the type {protocol}.")
    return old, new


def _list_hosts(database: Component) -> list[str]:
    return [name.lower() for name in (database.name, *database.aliases)]


def _points_to(variable: EnvVar, hosts: Iterable[str]) -> bool:
    return any(env_points_to_host(variable.name, variable.value, host) for host in hosts)


def _redirect_variable(variable: EnvVar, hosts: list[str], old: ServiceConnection, new: ResourceAddress) -> EnvVar:
    value, secret = variable.value or "", new.secret
    if not _points_to(variable, hosts):
        part = classify_connection_env(variable.name, old.service.prefixes)
        if old.secret and (variable.secret, value) == (old.secret, _SECRET):
            part = "password"
        elif part not in _PARTS or variable.secret or not value or value != old.value(part, ""):
            return variable
        # A database that the resource's URL leaves open stays as it is.
        value = new.get_part(part) or ("" if part == "password" else value)
    elif value.lower() in hosts:
        value = new.get_part("host")
    else:
        secret = new.url_secret if "://" in value else new.secret
        value = _redirect_keywords(_redirect_urls(value, hosts, old, new), hosts, old, new)
    return variable.model_copy(update={"value": value, "secret": secret if _SECRET in value else None})


def _redirect_urls(value: str, hosts: list[str], old: ServiceConnection, new: ResourceAddress) -> str:
    """Rewrite `scheme://user:password@host:port/database?options`, its shorter forms, and Go's `tcp(host:port)`."""
    pattern = (
        r"(?<![^,;\s])(?P<scheme>[\w+:.-]+://)?(?P<userinfo>[^@/\s]*@)?(?P<open>tcp\()?"
        rf"(?:{'|'.join(map(re.escape, hosts))})(?::\d+)?(?P<close>\))?"
        r"(?P<path>/[^?,;\s]*)?(?P<query>\?[^,;\s]*)?(?![^,;\s])"
    )

    def replace(found: re.Match[str]) -> str:
        scheme, userinfo, path, query = (found[name] or "" for name in ("scheme", "userinfo", "path", "query"))
        # A JDBC URL cannot have credentials before its host.
        if userinfo or (scheme and new.secret and not old.password and not scheme.startswith(("jdbc:", "r2dbc:"))):
            userinfo = f"{new.user}{f':{_SECRET}' if new.secret else ''}@".removeprefix("@")
        is_default = path == f"/{old.database}" if old.database else new.protocol == "rabbitmq" and len(path) <= 1
        if is_default and (scheme or path):
            path = new.path or path
        if scheme and SCHEMES[new.scheme].has_tls:
            scheme = f"{new.scheme}://"
        if scheme and new.query:
            query = _merge_queries(query, new.query)
        return f"{scheme}{userinfo}{found['open'] or ''}{new.host}:{new.port}{found['close'] or ''}{path}{query}"

    return re.sub(pattern, replace, value, flags=re.IGNORECASE)


def _merge_queries(old: str, new: str) -> str:
    """Merge the options of two URLs. The resource's win, so that `sslmode=disable` does not turn off its TLS."""
    options = {option.partition("=")[0]: option for query in (old, new) for option in query[1:].split("&") if option}
    return f"?{'&'.join(options.values())}"


def _redirect_keywords(value: str, hosts: list[str], old: ServiceConnection, new: ResourceAddress) -> str:
    """Rewrite the keywords of a connection string, such as `Host=db;Password=…` or `?user=app&password=…`."""
    keywords = {part: found for found in _KEYWORD.finditer(value) for part in _PARTS if found[part]}

    def replace(found: re.Match[str]) -> str:
        part = next(part for part in _PARTS if found[part])
        is_other = (part == "host" and found["value"].lower() not in hosts) or (
            part == "database" and found["value"] != old.database
        )
        replaced = new.get_part(part) or ("" if part == "password" else found["value"])
        return found[0] if is_other else found["key"] + replaced

    value = _KEYWORD.sub(replace, value)
    if "host" in keywords and "port" not in keywords:
        value = f"{value.rstrip(';')}{';' if ';' in value else ' '}port={new.port}"
    return value


def _build_error(client: Component, binding: ResourceBinding, reason: str) -> InvalidInput:
    return InvalidInput(
        f"{client.name} cannot be connected to {binding.resource} in place of {binding.replaces}: {reason}.",
        where="replaces",
        component=client.name,
        hint=f"Have it read the URL of {binding.replaces} from a variable. If it does not use {binding.replaces}, "
        f"deploy with `--set {client.name}.needs.{binding.replaces}=none`.",
    )
