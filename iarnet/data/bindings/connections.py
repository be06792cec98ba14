"""The variables, the port and the volume that a resource offers to a bound component."""

from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime
from hashlib import sha256
from ipaddress import ip_address
from urllib.parse import unquote, urlsplit

from iarnet.data.resource_types.templates import render_binding_env, render_mount_path
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.members import is_replicated
from iarnet.errors import InvalidInput
from iarnet.models.component import EnvVar, SharedMount
from iarnet.models.listen_address import join_host_port
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.model_binding import build_model_variables
from iarnet.models.resource_binding import BindingOptions, ResourceBinding, format_address_placeholder
from iarnet.models.resource_type import PASSWORD_SECRET, RESOURCE_COMPONENT
from iarnet.models.resource_url import ResourceUrl, parse_resource_url
from iarnet.providers.container_inputs import normalize_path
from iarnet.secrets.base import app_secret_prefix

_SECRET = "{secret}"
# The names that the built-in type of the same protocol sets. `url` has the password, and `address` does not.
_EXTERNAL_VARIABLES = {
    "postgres": {"DATABASE_URL": "url", "PGHOST": "host", "PGPORT": "port", "PGUSER": "user"}
    | {"PGPASSWORD": "password", "PGDATABASE": "database"},
    "mysql": {"DATABASE_URL": "url", "MYSQL_HOST": "host", "MYSQL_PORT": "port", "MYSQL_USER": "user"}
    | {"MYSQL_PASSWORD": "password", "MYSQL_DATABASE": "database"},
    "redis": {"REDIS_URL": "url", "REDIS_HOST": "host", "REDIS_PORT": "port", "REDIS_PASSWORD": "password"},
    "mongodb": {"MONGODB_URI": "url", "MONGO_URL": "url"},
    "rabbitmq": {"AMQP_URL": "url", "RABBITMQ_URL": "url"},
    "neo4j": {"NEO4J_URI": "address", "NEO4J_USERNAME": "user", "NEO4J_PASSWORD": "password"},
    "s3": {"AWS_ENDPOINT_URL_S3": "endpoint", "S3_ENDPOINT": "endpoint", "S3_BUCKET": "database"}
    | {"AWS_ACCESS_KEY_ID": "user", "AWS_SECRET_ACCESS_KEY": "password"},
}


def describe_connection(
    catalog: ResourceCatalog, resource: ManagedResource, options: BindingOptions, like: Iterable[ResourceBinding] = ()
) -> dict[str, object]:
    """Return the fields of a `ResourceBinding` that follow from its resource.

    If one of the bindings in `like` has the variables for reads, the result has them too, because the application may
    depend on them. Without replicas, they lead to the only server.

    Raises:
        InvalidInput: The resource cannot be bound, or an option does not apply to it.
    """
    if resource.is_model_server:
        message = f"{resource.name} is a model server, whose key no application gets."
        raise InvalidInput(message, where="resource", hint="Bind one of its models instead. See `iarnet models ls`.")
    if resource.kind == "template":
        fields = _describe_template(catalog, resource, options, like)
    else:
        fields = _describe_url(resource) if resource.url else {}
    if not any(fields.get(name) for name in ("env", "port", "mount")):
        hint = "Bind a database, a store or a file resource. Tasks use capacity with --allocation."
        raise InvalidInput(f"{resource.name} offers nothing to an application.", where="resource", hint=hint)
    if not fields.get("mount") and (options.path or options.read_only):
        where = "path" if options.path else "read_only"
        raise InvalidInput(f"{resource.name} is not mounted.", where=where, hint=f"Leave out {where}.")
    return fields


def build_model_binding(options: BindingOptions, app: str, *, actor: str, now: datetime) -> ResourceBinding:
    """Return the binding of `options.model`. A deployment generates its key, which no other binding has had."""
    id = sha256(f"{options.resource} {now.timestamp()}".encode()).hexdigest()[:16]
    env = build_model_variables(options.title, f"app.{app}", f"{app_secret_prefix(app)}/.models/{id}")
    fields = options.model_dump(include={*BindingOptions.model_fields})
    return ResourceBinding(**fields, app=app, env=env, created_at=now, created_by=actor)


def name_password_secret(resource: str) -> str:
    """Return the stored name of the generated password of a resource that IARNet runs."""
    return f"{app_secret_prefix(resource)}/{PASSWORD_SECRET}"


def _describe_template(
    catalog: ResourceCatalog, resource: ManagedResource, options: BindingOptions, like: Iterable[ResourceBinding]
) -> dict[str, object]:
    name, settings, resource_type = resource.name, resource.settings, catalog.get_type_of(resource)
    template, secret = resource_type.binding, name_password_secret(name)
    host, port = format_address_placeholder(name, "host"), format_address_placeholder(name, "port")
    path = options.path or render_mount_path(resource_type, name, settings)
    if path and (path := normalize_path(path)) == "/":
        raise InvalidInput(f"{name} cannot be mounted at /.", where="path", hint="Name a directory.")
    replication, reads = resource_type.replication, None
    read_port = replication.read_port if replication and is_replicated(resource_type, settings) else None
    if read_port:
        reads = format_address_placeholder(name, "read_port")
    elif replication and any(variable.name in replication.read_env for each in like for variable in each.env):
        reads = port
    values = render_binding_env(resource_type, name, settings, host=host, port=port, read_port=reads, path=path)
    fields: dict[str, object] = {
        "env": tuple(EnvVar(name=k, value=v, secret=secret if _SECRET in v else None) for k, v in values.items()),
        "password_secret": secret if resource_type.has_password else None,
        "port": template.port,
        "read_port": read_port,
    }
    if template.mount and path:
        key = f"{RESOURCE_COMPONENT}/{template.mount.volume}"
        mount = SharedMount(resource=name, key=key, path=path, read_only=options.read_only)
        fields |= {"mount": mount, "is_exclusive": template.mount.exclusive}
    return fields


def _describe_url(resource: ManagedResource) -> dict[str, object]:
    url = parse_resource_url(resource.url)
    _require_reachable(resource.name, url)
    parts = urlsplit(url.text)
    authority, user = parts.netloc.rpartition("@")[2], parts.username or ""
    with_password = parts._replace(netloc=f"{user}:{_SECRET}@{authority}").geturl()
    values = {
        "url": with_password if resource.has_password else url.text,
        "address": parts._replace(netloc=authority).geturl(),
        "endpoint": f"{'https' if url.port == 443 else 'http'}://{join_host_port(url.host, url.port)}",
        "host": url.host,
        "port": str(url.port),
        "user": unquote(user),
        "password": _SECRET if resource.has_password else "",
        "database": unquote(url.path[1:]),
    }
    secrets = (
        {"url": resource.url_password_secret, "password": resource.password_secret} if resource.has_password else {}
    )
    fallback = f"{'_' * resource.name[0].isdigit()}{resource.name.upper().replace('-', '_')}_URL"
    names = _EXTERNAL_VARIABLES.get(url.type, {fallback: "url"})
    env = (EnvVar(name=name, value=values[p], secret=secrets.get(p)) for name, p in names.items() if values[p])
    return {"env": tuple(env), "password_secret": resource.password_secret}


def _require_reachable(name: str, url: ResourceUrl) -> None:
    if not url.host:
        message = f"{name} is a path on the node's machine, which containers cannot mount."
        raise InvalidInput(message, where="resource", hint="Bind a resource of the type files or duckdb.")
    is_local = url.host.rstrip(".").rpartition(".")[2] == "localhost"
    with suppress(ValueError):
        is_local = ip_address(url.host).is_loopback or ip_address(url.host).is_unspecified
    if is_local:
        message = f"{name} is registered at {url.host}, which in a container is the container itself."
        raise InvalidInput(message, where="resource", hint="Register it with an address that containers can reach.")
