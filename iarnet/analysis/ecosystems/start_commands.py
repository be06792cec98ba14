"""Parsing of start commands: the port, the component kind and the arguments."""

import re
import shlex

from iarnet.models.component import ComponentKind

MAX_COMMAND_CHARS = 4_000  # characters; the rest of a command is ignored

_PORT_FLAGS = (
    re.compile(
        r"(?:(?<![\w-])(?:--?(?:server[._-]|http[.-])?port|-l|--listen)[= ]|(?<![\w-])-p[= ]?)\s*(?:tcp://)?"
        r"(?:[\w.*\[\]:]{0,60}:)?(\d{2,5})(?![\w.])"
    ),
    re.compile(
        r"(?<![\w-])(?:--?(?:bind|addr|address|http|http-socket|listen(?:-addr)?|urls)|-b|-S)[= ]\s*"
        r"(?:(?:http|tcp)://)?\[?[\w.:*+]{0,60}\]?:(\d{2,5})(?![\w.])"
    ),
    re.compile(r"(?:\b(?:PORT|SERVER_PORT|server\.port)|-D[\w.]{0,20}(?:http|server)\.port)[=:]-?\s*(\d{2,5})\b"),
    re.compile(r"(?:runserver|http\.server) (?:-\S{1,40} ){0,4}(?:[\w.\[\]:]{0,40}:)?(\d{2,5})(?![\w.])"),
    re.compile(r"(?:runserver|daphne|serve)\b.{0,80}?(?:(?<!timeout)\s|[\w.]{0,40}:)(\d{4,5})(?![\w.])"),
    re.compile(r"\$\{\w{0,40}PORT:?-(\d{2,5})\}"),
)
_OTHER_PORTS = re.compile(
    r"\b(?:pg_isready|psql|mysql\w{0,9}|redis-cli|mongosh|nc|mkdir|wait-for[\w.-]{0,9})\s(?:(?! -- )[^&;\n]){0,300}"
    r"|\bdebugpy\s[^&;\n]{0,40}--listen[= ]\S{1,60}"
    r"|\s(?:--host|-h)[= ](?!localhost)[a-z][\w.-]{0,80}\s{1,9}(?:--port|-p)[= ]\S{1,40}"
)
"""Options with the port of another server or of a debugger."""
_PORT_VARIABLE = re.compile(
    r"\$\{?(?!DB|DATABASE|PG|POSTGRES|MYSQL|REDIS|RABBIT|MONGO|KAFKA|SMTP|MAIL)((?:[A-Z_]{1,60}_)?PORT)\b"
)
_JOB_COMMANDS = re.compile(
    r"manage\.py (migrate|collectstatic|loaddata)|alembic upgrade|flask db upgrade|prisma (migrate|db)|knex migrate"
    r"|sequelize db:migrate|typeorm migration|\bmigrate\b.{0,80}\bup\b|\bmigrations?:(run|up|deploy|latest)\b"
)
_WORKER_COMMANDS = re.compile(
    r"\b(celery|dramatiq|rq (worker|scheduler)|rqworker|rqscheduler|arq|huey_consumer|sidekiq|bullmq|db_worker"
    r"|qcluster)\b"
)
ECOSYSTEM_BY_EXECUTABLE = {
    **dict.fromkeys(("node", "npm", "npx", "pnpm", "yarn", "bun", "bunx", "tsx", "next"), "node"),
    **dict.fromkeys(("python", "python3", "gunicorn", "uvicorn", "flask", "celery", "daphne", "hypercorn"), "python"),
    **dict.fromkeys(("streamlit", "granian", "uwsgi", "fastapi", "rq", "dramatiq"), "python"),
    **dict.fromkeys(("ruby", "rails", "puma", "rackup", "bundle", "rake", "sidekiq", "thin"), "ruby"),
    **dict.fromkeys(("php", "apache2-foreground", "php-fpm", "heroku-php-apache2", "heroku-php-nginx"), "php"),
    **dict.fromkeys(("java", "mvn", "./mvnw", "gradle", "./gradlew"), "java"),
    **dict.fromkeys(("mix", "elixir"), "elixir"),
    "dotnet": "dotnet",
    "deno": "deno",
    "go": "go",
    "cargo": "rust",
}
"""Ecosystem name by the executable that a start command begins with."""
LANGUAGE_BY_ECOSYSTEM = {
    "node": "javascript", "dotnet": "c#", "deno": "typescript",
    **{name: name for name in ("python", "ruby", "php", "java", "elixir", "go", "rust")},
}  # fmt: skip
"""Default language by ecosystem name."""
_ASSIGNMENT = re.compile(r"[A-Za-z_][A-Za-z0-9_]*=")


def parse_port(command: str) -> int | None:
    """Return the port that the command sets in a flag or a variable assignment, or None."""
    own = _OTHER_PORTS.sub("", command[:MAX_COMMAND_CHARS])
    found = (match for pattern in _PORT_FLAGS if (match := pattern.search(own)))
    return next((int(match[1]) for match in found if 0 < int(match[1]) < 65536), None)


def parse_port_variable(command: str) -> str | None:
    """Return the environment variable that the command reads its port from: `PORT` for `--bind :$PORT`."""
    found = _PORT_VARIABLE.search(_OTHER_PORTS.sub("", command[:MAX_COMMAND_CHARS]))
    return found[1] if found else None


def infer_component_kind(command: str) -> ComponentKind | None:
    """Return `worker` for a known queue worker, `job` for a known one-off task such as a migration, else None."""
    last = re.split(r"&&|;", command[:MAX_COMMAND_CHARS])[-1]
    if _WORKER_COMMANDS.search(last):
        return "worker"
    return "job" if _JOB_COMMANDS.search(last) else None


def split_command(command: str) -> list[str]:
    """Return the arguments of the last simple command, without assignments and wrappers (`exec`, `poetry run`)."""
    last = re.split(r"&&|;", command[:MAX_COMMAND_CHARS])[-1]
    try:
        parts = shlex.split(last)
    except ValueError:  # The end of a quoted script, as in `sh -c "a && b"`.
        parts = last.rstrip("\"'").split()
    while parts and (parts[0] in ("exec", "env", "dumb-init", "tini", "--") or _ASSIGNMENT.match(parts[0])):
        parts = parts[1:]
    while (
        len(parts) > 2
        and parts[0] in ("poetry", "uv", "pipenv", "pdm", "npx", "bunx", "cross-env")
        and parts[1] == "run"
    ):
        parts = parts[2:]
    return parts[1:] if parts[:1] in (["npx"], ["bunx"]) and len(parts) > 1 else parts
