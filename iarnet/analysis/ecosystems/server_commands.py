"""How start commands and environment variables set the port of a server."""

import re
from dataclasses import dataclass
from itertools import compress
from posixpath import basename

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems import start_commands
from iarnet.analysis.ecosystems.manifests import get_nested_string, join_path, read_json

_ASPNETCORE_VARIABLES = ("ASPNETCORE_URLS", "DOTNET_URLS", "URLS", "ASPNETCORE_HTTP_PORTS", "DOTNET_HTTP_PORTS")
FRAMEWORK_PORT_VARIABLES = {
    **dict.fromkeys(("aspnetcore", "blazor", "giraffe"), _ASPNETCORE_VARIABLES),
    "spring-boot": ("SERVER_PORT",), "quarkus": ("QUARKUS_HTTP_PORT",), "micronaut": ("MICRONAUT_SERVER_PORT",),
}  # fmt: skip
"""The variables that a framework reads without any code in the project, highest precedence first."""
_HOST_AND_PORT = ("--host 0.0.0.0", "--port {}")
_SERVER_TOOLS: dict[str, tuple[int, str | None, str | tuple[str, str] | None]] = {
    r"flask(?: --?(?:app|A|env-file|e)[ =]\S+| --debug)* run": (5000, "FLASK_RUN_PORT", "FLASK_RUN_HOST"),
    "uvicorn": (8000, "UVICORN_PORT", "UVICORN_HOST"),
    "gunicorn": (8000, "PORT", None),
    "streamlit run": (8501, "STREAMLIT_SERVER_PORT", None),
    "waitress-serve": (8080, None, None),
    "http-server": (8080, "PORT", None),
    r"http\.server": (8000, None, None),
    r"(?:(?:manage\.py|django-admin|django) )?runserver(?:_plus)?": (8000, None, ("", "0.0.0.0:{}")),
    "fastapi dev|artisan serve": (8000, None, _HOST_AND_PORT),
    "serve": (3000, "PORT", None),
    "sirv": (8080, "PORT", "HOST"),
    "vite preview": (4173, None, _HOST_AND_PORT),
    "vite(?! build| optimize)": (5173, None, _HOST_AND_PORT),
    "astro (?:dev|preview)": (4321, None, _HOST_AND_PORT),
    "ng serve": (4200, None, _HOST_AND_PORT),
    "next (?:dev|start)|react-scripts start": (3000, "PORT", None),
    "nux[ti] dev": (3000, "PORT", "HOST"),
    "rails s(?:erver)?": (3000, "PORT", "BINDING"),
}
"""Programs that only serve, from their documentation: the default port, the port variable, and for those that listen
on localhost by default, the variable for the address or the arguments for the address and the port."""
_LAUNCHER = re.compile(
    r"(?:(?:\S{0,200}/)?(?:(?:ba)?sh -c|(?:bundle |pnpm )?exec|python[\d.]{0,5}(?: -u)?(?: -m)?|php|yarn|pnpm"
    r"|npx(?: -y| --yes)?) ){0,4}(?:\S{0,200}/)?"
)
_DJANGO_ADDRESS = re.compile(
    r"(\brunserver(?:_plus)? (?:-\S{1,80} ){0,4})(?:localhost:|127\.0\.0\.1:)?(?=[\d$]\w{1,4}\b(?![.:]))"
)
_LOOPBACK_OPTION = re.compile(r"( (?:--host(?:name)?|--bind(?:ing)?|-[bhH])[ =])(?:localhost|127\.0\.0\.1)\b")
_PACKAGE_SCRIPT = re.compile(r"\b(?:npm|pnpm|yarn|bun|deno) (?:run |run-script |task )?([\w:.-]{1,80})(?: --(?= ))?")
SHELL_COMMENT = re.compile(r"(?m)(?:^|[ \t])#.*")
_SHELL_SCRIPT = re.compile(r"(?<!\S)(\S{1,200}\.sh)(?!\S)(.*)")
_SEVERAL_PROCESSES = re.compile(r"(?<![&>])&(?![&>])|\b(?:nginx|caddy|supervisord|concurrently|run-p|npm-run-all)\b")
_BACKGROUND_NAME = re.compile(r"(?<![a-z-])(?:worker|consumer|scheduler|cron)s?(?![a-z])")
_MAX_SCRIPT_DEPTH = 4


@dataclass(frozen=True)
class ServerCommand:
    """The port settings of a start command.

    Attributes:
        port: A port in the command itself, which no variable changes.
        variable: The environment variable that the command takes the port from.
        default: The port if that variable is unset.
        starts_several: The command starts other processes too, such as a proxy that owns the exposed port.
        is_background: The command is that of a worker or a job.
        host_variable: The environment variable without which the server listens only on localhost.
        arguments: The arguments that the server lacks to listen on all interfaces, with `{}` for the port.
    """

    port: int | None = None
    variable: str | None = None
    default: int | None = None
    starts_several: bool = False
    is_background: bool = False
    host_variable: str | None = None
    arguments: str = ""

    @property
    def listens(self) -> bool:
        """Whether the command starts a server."""
        return bool(self.port or self.variable or self.default)


def parse_server_command(command: str) -> ServerCommand:
    """Return the port settings of the last simple command, which is the one that keeps running."""
    *setup, last = re.split(r"&&|;|\n", re.sub(r"[\"']", "", command[-start_commands.MAX_COMMAND_CHARS :]).strip())
    program = _LAUNCHER.sub("", " ".join(start_commands.split_command(last)), count=1)
    tools = (tool for name, tool in _SERVER_TOOLS.items() if re.match(rf"(?:{name})(?!\S)", program))
    default, variable, host = next(tools, (None, None, None))
    port = start_commands.parse_port(last)
    if named := start_commands.parse_port_variable(last):
        port, variable, default = None, named, port
    exported = [line for line in setup if re.match(rf"\s*(?:export )?{variable or 'PORT'}=\d", line)]
    port = port or (parse_port_value(exported[-1].partition("=")[2]) if exported else None)
    is_background = bool(start_commands.infer_component_kind(last) or _BACKGROUND_NAME.search(last))
    starts_several = bool(_SEVERAL_PROCESSES.search(command[:20_000]))
    has_port = port or named or re.search(r"runserver\w*(?: -\S+)* [^-\s]| (?:--port|-p)\b", last)
    needed = (" --host" not in last, not has_port) if isinstance(host, tuple) else ()
    arguments = " ".join(compress(host or (), needed)).strip()
    host_variable = host if isinstance(host, str) and not re.search(r" (?:--host|--binding|-[bh]\b)", last) else None
    return ServerCommand(port, variable, default, starts_several, is_background, host_variable, arguments)


def bind_server_command(command: str, expanded: str, port: int) -> str:
    """Return a command with the arguments that make its development server listen on `port` on all interfaces.

    `expanded` is the command with the text of its scripts.
    """
    server = parse_server_command(expanded)
    if not server.default or server.starts_several:
        return command
    last = re.split(r"&&|;|\n", command.rstrip())[-1]
    head = command.rstrip().removesuffix(last)
    last = _DJANGO_ADDRESS.sub(r"\g<1>0.0.0.0:", _LOOPBACK_OPTION.sub(r"\g<1>0.0.0.0", last))
    if server.arguments and not re.search(r"\.sh\b|[|>#]|[\"']$", last):
        separator = " --" if re.search(r"\bnpm ", last) and " -- " not in last else ""
        last += f"{separator} {server.arguments.format(port)}"
    return head + last


def expand_scripts(files: RepoFiles, root: str, command: str, opened: list[str] | None = None) -> str:
    """Replace the package scripts and shell scripts that a command runs with their text.

    The address in Gunicorn's configuration file is appended as an option. `opened` collects the shell scripts' paths.
    """
    scripts = {**read_json(files, join_path(root, "deno.json")), **read_json(files, join_path(root, "package.json"))}

    def expand_package_script(found: re.Match[str]) -> str:
        texts = (get_nested_string(scripts, key, found[1]) for key in ("scripts", "tasks"))
        return next(filter(None, texts), found[0])[: start_commands.MAX_COMMAND_CHARS]

    def expand_shell_script(found: re.Match[str]) -> str:
        path, text = _read_named_file(files, root, found[1])
        text = SHELL_COMMENT.sub("", text.replace("\\\n", " ")).strip()
        if text and opened is not None:
            opened.append(path)
        return "\n" + re.sub(r"\"?\$\{?@\}?\"?", lambda _: found[2][:500], text) if text else found[0]

    for _ in range(_MAX_SCRIPT_DEPTH):
        command = _PACKAGE_SCRIPT.sub(expand_package_script, command[-20_000:], count=9)
        command = _SHELL_SCRIPT.sub(expand_shell_script, command, count=9)
    if "gunicorn" in command and not re.search(r" (?:-b|--bind)", command):
        named = re.search(r" (?:-c|--config)[= ](\S{1,200}\.py)", command)
        config = _read_named_file(files, root, named[1] if named else "gunicorn.conf.py")[1]
        if bind := re.search(r"(?m)^bind ?= ?(?:\[?[\"']([\w.:\[\]]{1,80})[\"']|.{0,200})", config):
            return f"{command} --bind {bind[1]}" if bind[1] else command.replace("gunicorn", "configured-server")
    return command


def parse_port_value(value: str) -> int | None:
    """Return the port in the value of a variable: `80`, `:80`, or the first one in `https://+:443;http://+:80`."""
    found = (re.fullmatch(r"(?!https:)(?:\S{0,80}:)?([1-9]\d{1,4})/?", part.strip()) for part in value.split(";"))
    return next((int(match[1]) for match in found if match and int(match[1]) < 65536), None)


def format_port_value(name: str, port: int) -> str:
    """Return the value of the variable `name` that selects a port: a URL, an address or the number."""
    if name.endswith("URLS"):
        return f"http://0.0.0.0:{port}"
    return f":{port}" if re.search(r"ADDR|LISTEN|BIND", name) and not name.endswith("PORT") else str(port)


def replace_listen_port(text: str, old: int, new: int) -> str:
    """Change the port that a generated Dockerfile or command listens on. Addresses of other servers are kept."""
    before = r"(?:0\.0\.0\.0|\[::\]|\*|[\" !]):|(?:EXPOSE|[lL]isten|PORT|[-.]port|-p)[\", =]{1,4}"
    return re.sub(rf"({before}){old}(?![\w.])", rf"\g<1>{new}", text)


def _read_named_file(files: RepoFiles, root: str, path: str) -> tuple[str, str]:
    """Return the path and text of the only file with the base name of `path`, which may be a path in the image."""
    found = files.find_by_name((basename(path),), root, 3)
    exact = [each for each in found if each == join_path(root, path.removeprefix("./"))] or found
    return (exact[0], (files.text(exact[0]) or "")[:20_000]) if len(exact) == 1 else ("", "")
