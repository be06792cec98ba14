"""Builders for the instructions that generated Dockerfiles are made of."""

import json
import re
import shlex

MAX_COMMAND_LENGTH = 4_000  # Longer commands are passed to a shell without being parsed.

_USER = re.compile(r"^USER (\d+)$", re.MULTILINE)
_OPERATORS = re.compile(r"[&|;<>()\n]")
_ASSIGNMENTS = re.compile(r"^(?:[A-Za-z_][A-Za-z0-9_]*=(?:\"[^\"]*\"|'[^']*'|[^\s\"']*)\s+)+")
_QUOTED = re.compile(r"\"(?:[^\"\\]|\\.)*\"|'[^']*'")


GIT_INIT_STEP = (
    "RUN git init --quiet && git add --all"
    " && git -c user.name=build -c user.email=build@localhost commit --quiet --allow-empty --message build"
)
"""Creates a Git repository for builds that query the commit or a file's date. Build contexts have no history."""


def join_lines(*blocks: str | None) -> str:
    """Join lines into a Dockerfile. None is skipped, and an empty string separates stages."""
    return "\n".join(block for block in blocks if block is not None) + "\n"


def format_run_instruction(*argv: str, cache_dir: str = "") -> str:
    """Return an exec-form `RUN` instruction. `cache_dir` is mounted as a build cache."""
    return f"RUN {format_cache_mount_flags(cache_dir) if cache_dir else ''}{json.dumps(list(argv))}"


def format_cache_mount_flags(*directories: str) -> str:
    """Return `RUN` flags that cache directories between builds of an application, outside the image.

    The mounts are locked, because most tools do not expect concurrent access from other containers.
    """
    return "".join(f"--mount=type=cache,sharing=locked,target={directory} " for directory in directories)


def cmd_instruction(start: str) -> str:
    """Return an exec-form `CMD` instruction, so that the program receives signals directly.

    A command that needs a shell runs in one that then `exec`s the program.
    """
    if len(start) > MAX_COMMAND_LENGTH:
        return f"CMD {json.dumps(['/bin/sh', '-c', start])}"
    if needs_shell(start):
        return f"CMD {json.dumps(['/bin/sh', '-c', prefix_last_command_with_exec(start)])}"
    return f"CMD {json.dumps(shlex.split(start))}"


def apt_install(packages: tuple[str, ...]) -> str | None:
    """Return a `RUN` instruction that installs Debian packages, or None if there are none."""
    if not packages:
        return None
    install = f"apt-get install --yes --no-install-recommends {' '.join(packages)}"
    return f"RUN apt-get update && {install} && rm -rf /var/lib/apt/lists/*"


def create_writable_dirs(directories: tuple[str, ...]) -> str | None:
    """Return a `RUN` instruction that creates directories owned by user 10001, or None if there are none."""
    quoted = shlex.join(directories)
    return f"RUN mkdir -p {quoted} && chown 10001:10001 {quoted}" if directories else None


def remove_sources_step(extension: str, *directories: str) -> str:
    """Return a `RUN` instruction that leaves only what a compiled program may read in the working directory.

    Hidden files go too: they configure development tools, or hold a developer's settings.
    """
    empty = "find . -mindepth 1 -type d -empty -delete"
    return f"RUN rm -rf {' '.join(directories)} .[!.]* && find . -type f -name '*.{extension}' -delete && {empty}"


def runtime_uid(dockerfile: str) -> str:
    """Return the UID in the last numeric `USER` instruction, or an empty string."""
    return next(iter(_USER.findall(dockerfile)[-1:]), "")


def insert_before_user_instruction(dockerfile: str, step: str) -> str:
    """Insert an instruction before the last `USER`, so that it runs as root in the final stage."""
    offset = [*_USER.finditer(dockerfile)][-1].start()
    return f"{dockerfile[:offset]}{step}\n{dockerfile[offset:]}"


def expose_instruction(port: int | None) -> str | None:
    """Return an `EXPOSE` instruction, or None without a port."""
    return f"EXPOSE {port}" if port else None


def env_instruction(values: dict[str, str]) -> str | None:
    """Return an `ENV` instruction with quoted values, or None without values."""
    return "ENV " + " ".join(f"{name}={json.dumps(value)}" for name, value in values.items()) if values else None


def needs_shell(command: str) -> bool:
    """Return whether a command uses shell syntax or cannot be split into arguments."""
    bare = _QUOTED.sub("", command)
    if _OPERATORS.search(bare) or _ASSIGNMENTS.match(command) or re.search(r"[*~`]", bare):
        return True
    if "$" in re.sub(r"'[^']*'", "", command):
        return True
    try:
        return not shlex.split(command)
    except ValueError:
        return True


def prefix_last_command_with_exec(command: str) -> str:
    """Turn `a && b` into `a && exec b`. Commands with pipes, subshells or background jobs are unchanged."""
    masked = _QUOTED.sub(lambda match: "x" * len(match[0]), command)
    cut = max((match.end() for match in re.finditer(r"&&|;", masked)), default=0)
    if re.search(r"(?<!\|)\|(?!\|)|[()\n`]|(?<!&)&(?!&)|<<", masked) or "||" in masked[cut:]:
        return command
    head, tail = command[:cut], command[cut:].strip()
    if not tail or tail.startswith(("exec ", "cd ", "export ", "set ")):
        return command
    prefix = "exec env " if _ASSIGNMENTS.match(tail) else "exec "
    return f"{head} {prefix}{tail}".strip()
