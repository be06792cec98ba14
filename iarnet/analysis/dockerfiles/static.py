"""The Dockerfile of files that nginx serves, and the last stage of every program that is built into such files."""

from dataclasses import dataclass

from iarnet.analysis.dockerfiles import dockerfile

PORT = 8080
START = "nginx -g 'daemon off;'"
DOCUMENTS = "/usr/share/nginx/html"
_TEMPORARY = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")


@dataclass(frozen=True)
class Site:
    """`fallback` is served for paths that are no file: `/index.html` for a single-page application. None: 404."""

    fallback: str | None = None
    port: int = PORT


def static_recipe(folder: str, site: Site) -> str:
    """The files in `folder` of the context as they are."""
    return dockerfile.joined(*nginx_stage(f"COPY {folder} {DOCUMENTS}", site))


def nginx_stage(copy: str, site: Site) -> list[str]:
    """A stage that serves as user 101, and writes nowhere but to `/tmp`."""
    return [
        "FROM nginx:stable",
        _write("/etc/nginx/nginx.conf", _configuration(site)),
        copy,
        "USER 101",
        f"EXPOSE {site.port}",
        dockerfile.cmd(START),
    ]


def forwarding(recipe: str, address: str, without: str = "") -> str:
    """The same site, which leads to `address` what is no file of its own and asked for by code, as the servers of
    developers do; a browser that wants a page gets the site's. `without`: the first folder of a path that the address
    does not know."""
    quoted = " ".join(f"'{line}'" for line in _forwards(address, without))
    return recipe.replace(_PAGES, f"{quoted} {_PAGES}", 1)


def serves_pages(recipe: str) -> bool:
    return _PAGES in recipe


def answering_for(recipe: str, ports: tuple[int, ...], origins: tuple[str, ...] = ()) -> str:
    """The same site, in whose files the addresses with these ports on somebody's own machine are the site's own, and
    so are `origins`, which begin with `https://`."""
    quoted = " ".join(f"'{line}'" for line in _answers(ports, origins))
    return recipe.replace(_PAGES, f"{quoted} {_PAGES}", 1)


def speaking(recipe: str, address: str) -> str:
    """The same site, of which Socket.IO's own path leads to a server that only has this to do."""
    lines = ['if ($uri ~ "^/socket.io/") { return 421; }', "error_page 421 = @sockets;", "location @sockets {"]
    quoted = " ".join(f"'{line}'" for line in [*lines, *_passed(address)])
    return recipe.replace(_BEFORE, f"{quoted} {_BEFORE}", 1)


_BEFORE = "'if ($wish = "
_PAGES = "'location / {"


def _answers(ports: tuple[int, ...], origins: tuple[str, ...]) -> list[str]:
    """Whole addresses, as `new URL` and Socket.IO take no others."""
    names = [f"{host}:{port}" for port in ports for host in ("localhost", "127.0.0.1")]
    return [
        "sub_filter_once off;",
        "sub_filter_last_modified on;",
        "sub_filter_types application/javascript text/javascript;",
        *(f"sub_filter http://{name} $own;" for name in names),
        *(f"sub_filter ws://{name} $live;" for name in names),
        *(f"sub_filter {origin} $own;" for origin in origins),
    ]


def _forwards(address: str, without: str) -> list[str]:
    """nginx has no `and`, and only what `error_page` names keeps the method. A server that lists from which origins
    it may be called does not know the site's, which is its own now: what the site's pages ask comes from none.
    How large a file may be is the server's to say, and what it sends bit by bit arrives so."""
    return [
        "set $own http://$http_host;",
        "set $live ws://$http_host;",
        'if ($http_x_forwarded_proto = "https") { set $own https://$http_host; set $live wss://$http_host; }',
        "set $origin $http_origin;",
        'if ($http_origin = $own) { set $origin ""; }',
        'set $wish "";',
        'if (!-e $request_filename) { set $wish "other"; }',
        'if ($http_accept !~ "text/html") { set $wish "$wish data"; }',
        'if ($uri ~ "^/api/") { set $wish "other data"; }',
        'if ($wish = "other data") { return 418; }',
        "error_page 418 = @backend;",
        "location @backend {",
        *([f"rewrite ^/{without}/?(.*)$ /$1 break;"] if without else []),
        *_passed(address),
    ]


def _passed(address: str) -> list[str]:
    """What is left of the block that passes requests on."""
    return [
        f"proxy_pass {address};",
        "proxy_http_version 1.1;",
        "proxy_buffering off;",
        "client_max_body_size 0;",
        "proxy_set_header Host $http_host;",
        "proxy_set_header Origin $origin;",
        "proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;",
        "proxy_set_header Upgrade $http_upgrade;",
        "proxy_set_header Connection $http_connection;",
        "}",
    ]


def _write(path: str, lines: list[str]) -> str:
    quoted = " ".join(f"'{line}'" for line in lines)
    return f"RUN printf '%s\\n' {quoted} > {path}"


def _configuration(site: Site) -> list[str]:
    fallback = site.fallback or "$uri.html =404"
    return [
        "pid /tmp/nginx.pid;",
        "worker_processes 2;",
        "error_log /dev/stderr warn;",
        "events { worker_connections 1024; }",
        "http {",
        "include /etc/nginx/mime.types;",
        "default_type application/octet-stream;",
        "access_log /dev/stdout;",
        "sendfile on;",
        "server_tokens off;",
        "gzip on;",
        "gzip_types text/css application/javascript application/json image/svg+xml;",
        *(f"{name}_temp_path /tmp/{name};" for name in _TEMPORARY),
        "server {",
        f"listen {site.port};",
        f"root {DOCUMENTS};",
        "index index.html;",
        "absolute_redirect off;",
        f"location / {{ try_files $uri $uri/ {fallback}; }}",
        "}",
        "}",
    ]
