"""Pieces of a Dockerfile that every recipe is made of."""

import json
import re
import shlex

LIMIT = 4_000  # of a command that is looked into

_USER = re.compile(r"^USER (\d+)$", re.MULTILINE)
_OPERATORS = re.compile(r"[&|;<>()\n]")
_ASSIGNMENTS = re.compile(r"^(?:[A-Za-z_][A-Za-z0-9_]*=(?:\"[^\"]*\"|'[^']*'|[^\s\"']*)\s+)+")
_QUOTED = re.compile(r"\"(?:[^\"\\]|\\.)*\"|'[^']*'")


COMMIT = (
    "RUN git init --quiet && git add --all"
    " && git -c user.name=build -c user.email=build@localhost commit --quiet --allow-empty --message build"
)
"""For builds that ask Git which commit they are of, or when a page was changed. No context has its history."""


def joined(*blocks: str | None) -> str:
    """The lines of a Dockerfile; None is left out, "" parts two stages."""
    return "\n".join(block for block in blocks if block is not None) + "\n"


def run(*argv: str, keeps: str = "") -> str:
    """A `RUN` without a shell; `keeps`: see `kept`."""
    return f"RUN {kept(keeps) if keeps else ''}{json.dumps(list(argv))}"


def kept(*folders: str) -> str:
    """Flags of a `RUN` that finds in these folders what it left there when it last ran for the application. No image
    has them. One at a time, as most tools don't expect others in other containers."""
    return "".join(f"--mount=type=cache,sharing=locked,target={folder} " for folder in folders)


def cmd(start: str) -> str:
    """`CMD` in exec form, so that the program itself gets the signals. A command that needs a shell is started by
    one that then gives way to the program."""
    if len(start) > LIMIT:
        return f"CMD {json.dumps(['/bin/sh', '-c', start])}"
    if needs_shell(start):
        return f"CMD {json.dumps(['/bin/sh', '-c', with_exec(start)])}"
    return f"CMD {json.dumps(shlex.split(start))}"


def apt(packages: tuple[str, ...]) -> str | None:
    if not packages:
        return None
    install = f"apt-get install --yes --no-install-recommends {' '.join(packages)}"
    return f"RUN apt-get update && {install} && rm -rf /var/lib/apt/lists/*"


def writable(folders: tuple[str, ...]) -> str | None:
    """Folders outside its own that the program writes to."""
    named = shlex.join(folders)
    return f"RUN mkdir -p {named} && chown 10001:10001 {named}" if folders else None


def user_of(recipe: str) -> str:
    """The ID of who runs the program; empty where there is no such line."""
    return next(iter(_USER.findall(recipe)[-1:]), "")


def before_user(recipe: str, step: str) -> str:
    """With one more step in the last stage, which root still does."""
    at = [*_USER.finditer(recipe)][-1].start()
    return f"{recipe[:at]}{step}\n{recipe[at:]}"


def expose(port: int | None) -> str | None:
    return f"EXPOSE {port}" if port else None


def env(values: dict[str, str]) -> str | None:
    return "ENV " + " ".join(f"{name}={json.dumps(value)}" for name, value in values.items()) if values else None


def needs_shell(command: str) -> bool:
    bare = _QUOTED.sub("", command)
    if _OPERATORS.search(bare) or _ASSIGNMENTS.match(command) or re.search(r"[*~`]", bare):
        return True
    if "$" in re.sub(r"'[^']*'", "", command):
        return True
    try:
        return not shlex.split(command)
    except ValueError:
        return True


def with_exec(command: str) -> str:
    """`a && b` as `a && exec b`; what pipes or runs in the background is left as it is."""
    masked = _QUOTED.sub(lambda match: "x" * len(match[0]), command)
    cut = max((match.end() for match in re.finditer(r"&&|;", masked)), default=0)
    if re.search(r"(?<!\|)\|(?!\|)|[()\n`]|(?<!&)&(?!&)|<<", masked) or "||" in masked[cut:]:
        return command
    head, tail = command[:cut], command[cut:].strip()
    if not tail or tail.startswith(("exec ", "cd ", "export ", "set ")):
        return command
    prefix = "exec env " if _ASSIGNMENTS.match(tail) else "exec "
    return f"{head} {prefix}{tail}".strip()
