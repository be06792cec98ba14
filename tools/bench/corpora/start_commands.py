"""Normalization of start commands, so that two commands compare equal if they run the same program.

Details that a build tool adds itself (its binary name, static file server or PHP wrapper) say nothing about the
project and are dropped.
"""

import re
import shlex

_STATIC_FILE_SERVER = re.compile(
    r"\b(?:caddy run|nginx\b(?!.*php-fpm)|static-web-server|http-server|npx serve|serve -s)"
)
_PHP = re.compile(r"php-fpm|frankenphp|apache2-foreground|/start-container\.sh|artisan serve|php -S")
_JAR = re.compile(r"\bjava\b.*(?:\s-jar\s|\s-cp\s|\.jar)")
_PYTHON_SERVERS = ("gunicorn", "uvicorn", "hypercorn", "daphne", "uwsgi", "waitress-serve", "granian")
_PACKAGE_MANAGERS = ("npm", "pnpm", "yarn", "bun")
_COMPILED = frozenset({"go", "rust", "c++", "c", "swift", "zig", "crystal", "dart", "cobol", "c#", "f#", "vb"})
_MIX = re.compile(r"mix phx\.server|/bin/\S+ start$|mix run --no-halt")
_COMMAND_SEPARATOR = re.compile(r"&&|;")


def normalize_command(command: str, language: str | None = None) -> str:
    """Return a canonical form of a start command.

    It is `files`, `php`, `jar`, `binary`, `server <module>` or `run <script>`, or else the command's words without
    environment variables, flags and tool paths.
    """
    text = command.strip()
    if _PHP.search(text):
        return "php"
    if _STATIC_FILE_SERVER.search(text):
        return "files"
    if _JAR.search(text):
        return "jar"
    if language in ("elixir", "erlang") and _MIX.search(text):
        return "release"
    parts = _split_argv(_COMMAND_SEPARATOR.split(text)[-1])
    if not parts:
        return ""
    if language in _COMPILED and ("/" in parts[0] or len(parts) == 1 or parts[0] == "dotnet"):
        return "binary"
    return _normalize_argv(parts)


def _normalize_argv(parts: list[str]) -> str:
    first = parts[0].rsplit("/", 1)[-1]
    if first in _PYTHON_SERVERS:
        objects = [p for p in parts[1:] if ":" in p and not re.match(r"[\d.\[]|\$", p)]
        modules = [p for p in parts[1:] if re.fullmatch(r"[A-Za-z_][\w.]*", p)]
        return f"server {next(iter([*objects, *modules]), '').partition(':')[0]}"
    if first in _PACKAGE_MANAGERS:
        words = [p for p in parts[1:] if p != "run"]
        return f"run {words[0]}" if words else first
    if first == "deno":
        words = [p for p in parts[1:] if not p.startswith("-")]
        return " ".join(["deno", *words])
    if first in ("bundle", "poetry", "uv", "pipenv", "pdm", "npx", "bunx") and len(parts) > 2:
        return _normalize_argv(parts[2:] if parts[1] in ("exec", "run") else parts[1:])
    if first in ("rackup", "puma"):
        return "rack"
    if "rails" in first and parts[1:2] in (["server"], ["s"]):
        return "rails server"
    if first in ("sh", "bash", "zsh"):
        return " ".join(["sh", *(p.removeprefix("./") for p in parts[1:] if not p.startswith("-"))])
    if first.endswith(".sh"):
        return f"sh {first}"
    first = re.sub(r"^(python|node|ruby|php)[\d.]*$", r"\1", first)
    return " ".join([first, *(p.removeprefix("./") for p in parts[1:] if not p.startswith("-"))])


def _split_argv(command: str) -> list[str]:
    try:
        parts = shlex.split(command)
    except ValueError:
        parts = command.split()
    parts = [p for p in parts if not re.fullmatch(r"\d?>&?\d?|2>&1", p)]
    while parts and (parts[0] in ("exec", "env") or re.match(r"[A-Za-z_]\w*=", parts[0])):
        parts = parts[1:]
    return parts
