"""Dockerfile generation for static sites served by nginx, also used as the final stage of front-end builds."""

from dataclasses import dataclass

from iarnet.analysis.dockerfiles import instructions

NGINX_PORT = 8080
NGINX_COMMAND = "nginx -g 'daemon off;'"
NGINX_DOCUMENT_ROOT = "/usr/share/nginx/html"
URL_REWRITES_PATH = "/etc/nginx/url-rewrites.conf"
_TEMP_PATHS = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")


@dataclass(frozen=True)
class NginxSite:
    """How nginx serves a static site.

    `fallback` is served for paths that match no file: `/index.html` for a single-page application, None for a 404.
    """

    fallback: str | None = None
    port: int = NGINX_PORT


def generate_static_dockerfile(directory: str, site: NginxSite) -> str:
    """Generate a Dockerfile that serves a directory of the build context without a build step."""
    return instructions.join_lines(*nginx_stage(f"COPY {directory} {NGINX_DOCUMENT_ROOT}", site))


def nginx_stage(copy: str, site: NginxSite) -> list[str]:
    """Return an nginx stage that runs as user 101 and writes only to `/tmp`. `copy` adds the site's files."""
    return [
        "FROM nginx:stable",
        _write_file_step("/etc/nginx/nginx.conf", _nginx_config(site)),
        copy,
        "USER 101",
        f"EXPOSE {site.port}",
        instructions.cmd_instruction(NGINX_COMMAND),
    ]


def add_nginx_api_proxy(dockerfile: str, address: str, strip_prefix: str = "") -> str:
    """Make a site proxy API requests to `address`, as front-end development servers do.

    A request is proxied if its path starts with `/api/`, or if it matches no file and does not accept HTML.
    `strip_prefix` is a leading path segment to remove before proxying.
    """
    quoted = " ".join(f"'{line}'" for line in _api_proxy_directives(address, strip_prefix))
    return dockerfile.replace(_ROOT_LOCATION, f"{quoted} {_ROOT_LOCATION}", 1)


def is_static_site(dockerfile: str) -> bool:
    """Return whether a generated Dockerfile serves a static site with nginx."""
    return _ROOT_LOCATION in dockerfile


def add_url_rewrites(dockerfile: str, ports: tuple[int, ...], origins: tuple[str, ...] = ()) -> str:
    """Make nginx rewrite hard-coded URLs in the served files to the site's own origin.

    This applies to `localhost` URLs with one of `ports`, and to `origins`, which start with `https://`.
    """
    # A pattern may match no file, so nginx also starts if the step is turned off.
    dockerfile = dockerfile.replace(_ROOT_LOCATION, f"'include /etc/nginx/url-*.conf;' {_ROOT_LOCATION}", 1)
    step = _write_file_step(URL_REWRITES_PATH, _rewrite_directives(ports, origins))
    return instructions.insert_before_user_instruction(dockerfile, step)


def add_socketio_proxy(dockerfile: str, address: str) -> str:
    """Make a site that already has an API proxy send `/socket.io/` to a dedicated server at `address`."""
    lines = ['if ($uri ~ "^/socket.io/") { return 421; }', "error_page 421 = @sockets;", "location @sockets {"]
    quoted = " ".join(f"'{line}'" for line in [*lines, *_proxy_pass_directives(address)])
    return dockerfile.replace(_PROXY_CONDITION, f"{quoted} {_PROXY_CONDITION}", 1)


_PROXY_CONDITION = "'if ($wish = "
_ROOT_LOCATION = "'location / {"


def _rewrite_directives(ports: tuple[int, ...], origins: tuple[str, ...]) -> list[str]:
    """Return `sub_filter` directives. They produce absolute URLs, which `new URL` and Socket.IO require."""
    names = [f"{host}:{port}" for port in ports for host in ("localhost", "127.0.0.1")]
    return [
        "sub_filter_once off;",
        "sub_filter_last_modified on;",
        "sub_filter_types application/javascript text/javascript;",
        *(f"sub_filter http://{name} $own;" for name in names),
        *(f"sub_filter ws://{name} $live;" for name in names),
        *(f"sub_filter {origin} $own;" for origin in origins),
    ]


def _api_proxy_directives(address: str, strip_prefix: str) -> list[str]:
    """Return the directives that select and proxy API requests.

    nginx has no `and`, so conditions accumulate in a variable, and only a named `error_page` location preserves the
    request method. The `Origin` header is dropped from same-origin requests, because the backend's CORS allowlist
    does not include the site.
    """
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
        *([f"rewrite ^/{strip_prefix}/?(.*)$ /$1 break;"] if strip_prefix else []),
        *_proxy_pass_directives(address),
    ]


def _proxy_pass_directives(address: str) -> list[str]:
    """Return the rest of a proxy `location` block. The backend limits body size, and responses are not buffered."""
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


def _write_file_step(path: str, lines: list[str]) -> str:
    quoted = " ".join(f"'{line}'" for line in lines)
    return f"RUN printf '%s\\n' {quoted} > {path}"


def _nginx_config(site: NginxSite) -> list[str]:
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
        *(f"{name}_temp_path /tmp/{name};" for name in _TEMP_PATHS),
        "server {",
        f"listen {site.port};",
        f"root {NGINX_DOCUMENT_ROOT};",
        "index index.html;",
        "absolute_redirect off;",
        f"location / {{ try_files $uri $uri/ {fallback}; }}",
        "}",
        "}",
    ]
