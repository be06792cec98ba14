"""What a build asks of the settings. Frameworks load a program's own code to find its pages, and much of that refuses
without an address of its database. Only the running program gets the real ones; the image has none of these."""

import re
import shlex
from collections.abc import Iterator

from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.code_facts import Seen
from iarnet.analysis.ecosystems.node.manifests import NodeProject
from iarnet.models.component import IN_BROWSER

_WITHOUT = "SKIP_ENV_VALIDATION"
_CLIENT = re.compile(r"\w{1,60}_(?:API|SECRET)_KEY")
"""Clients of such services refuse to be made without."""
_BAKED = re.compile(r"(?:^|/)(?:\.env(?:\.production|\.local)?|(?:astro|next|nuxt|svelte|vite)\.config\.\w{2,3})$")
_ADDRESSES = (
    (
        {"pg", "postgres", "@neondatabase/serverless", "@vercel/postgres"},
        "postgresql://build:build@localhost:5432/build",
    ),
    ({"mysql2", "mysql"}, "mysql://build:build@localhost:3306/build"),
    ({"mongodb", "mongoose"}, "mongodb://localhost:27017/build"),
)
_VALUES = (
    (re.compile(r"\w*REDIS\w*UR[LI]"), "redis://localhost:6379"),
    (re.compile(r"\w*(?:UR[LI]|ORIGIN|ENDPOINT)"), "http://localhost:3000"),
    (re.compile(r"\w*PORT"), "3000"),
    (re.compile(r"\w*MAIL(?:_FROM|_TO|_ADDRESS)?"), "build@example.com"),
)
_DATABASE = re.compile(r"\w*(?:DATABASE|DB|POSTGRES|PG|MYSQL|MONGO(?:DB)?|DIRECT)_?(?:PRISMA_)?UR[LI]\w*")


def stand_ins(files: Files, project: NodeProject, seen: Seen) -> tuple[str, ...]:
    """`NAME=value` for each that the code demands, but for those that a file beside it has or its configuration
    reads: these get into what is built."""
    beside = [path for path in files.paths(project.root, 1) if _BAKED.search(path)]
    told = "\n".join((files.text(path) or "")[:100_000] for path in beside)
    read = {each.name for each in seen.env if not each.name.startswith(IN_BROWSER)}
    demanded = {each.name for each in seen.env if each.required or _CLIENT.fullmatch(each.name)} | seen.baked
    wanted = sorted(name for name in demanded & read if not re.search(rf"\b{re.escape(name)}\b", told))
    skips = (f"{_WITHOUT}=1",) if _WITHOUT in read else ()
    return (*skips, *(f"{name}={_value(project, name)}" for name in wanted))


def _value(project: NodeProject, name: str) -> str:
    if _DATABASE.fullmatch(name):
        return next((address for drivers, address in _ADDRESSES if drivers & project.reached), "file:build.db")
    return next((value for expression, value in _VALUES if expression.fullmatch(name)), "1" * 32)


def unbaked(project: NodeProject, seen: Seen) -> Iterator[str]:
    """Commands. SvelteKit writes what code takes from `$env/static/private` into the program, where no deployment
    could change it: it is read when the program starts, as from `$env/dynamic/private`."""
    if names := sorted(name for name in seen.baked if not name.startswith(IN_BROWSER)):
        code = f"import {{ env }} from '$env/dynamic/private'; export const {{ {', '.join(names)} }} = env;"
        yield f"mkdir -p src/lib/server && echo {shlex.quote(code)} > src/{_MODULE.replace('$', '')}"
        yield f"grep -rl '$env/static/private' src | xargs sed -i 's#$env/static/private#{_MODULE}#'"


_MODULE = "$lib/server/settings-of-deployment.js"
