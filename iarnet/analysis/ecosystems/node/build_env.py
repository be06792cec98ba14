"""Environment variables for the build of a server-rendered Node.js application.

Frameworks execute application code during the build to discover pages, and that code often fails without a database
URL. The build gets placeholders. Only the running service gets real values, and the image contains neither.
"""

import re
import shlex
from collections.abc import Iterator

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import join_path
from iarnet.analysis.ecosystems.node.manifests import NodeProject
from iarnet.analysis.ecosystems.scan_results import SourceScanResult
from iarnet.models.component import BROWSER_ENV_PREFIXES
from iarnet.models.source_rewrite import SourceRewrite

_SKIP_VALIDATION = "SKIP_ENV_VALIDATION"
_API_KEY = re.compile(r"\w{1,60}_(?:API|SECRET)_KEY")
"""API keys, without which client constructors throw."""
_BUILD_CONFIG_FILE = re.compile(
    r"(?:^|/)(?:\.env(?:\.production|\.local)?|(?:astro|next|nuxt|svelte|vite)\.config\.\w{2,3})$"
)
_DATABASE_URLS = (
    (
        {"pg", "postgres", "@neondatabase/serverless", "@vercel/postgres"},
        "postgresql://build:build@localhost:5432/build",
    ),
    ({"mysql2", "mysql"}, "mysql://build:build@localhost:3306/build"),
    ({"mongodb", "mongoose"}, "mongodb://localhost:27017/build"),
)
_PLACEHOLDERS = (
    (re.compile(r"\w*REDIS\w*UR[LI]"), "redis://localhost:6379"),
    (re.compile(r"\w*(?:UR[LI]|ORIGIN|ENDPOINT)"), "http://localhost:3000"),
    (re.compile(r"\w*PORT"), "3000"),
    (re.compile(r"\w*MAIL(?:_FROM|_TO|_ADDRESS)?"), "build@example.com"),
)
_DATABASE_VARIABLE = re.compile(r"\w*(?:DATABASE|DB|POSTGRES|PG|MYSQL|MONGO(?:DB)?|DIRECT)_?(?:PRISMA_)?UR[LI]\w*")


def placeholder_build_env(files: RepoFiles, project: NodeProject, facts: SourceScanResult) -> tuple[str, ...]:
    """Return `NAME=value` placeholders for the variables that the code requires.

    Variables that a `.env` or framework config file mentions are skipped, because their values end up in the output.
    """
    config_files = [path for path in files.paths(project.root, 1) if _BUILD_CONFIG_FILE.search(path)]
    config_text = "\n".join((files.text(path) or "")[:100_000] for path in config_files)
    server_variables = {each.name for each in facts.env if not each.name.startswith(BROWSER_ENV_PREFIXES)}
    required = {each.name for each in facts.env if each.required or _API_KEY.fullmatch(each.name)} | facts.inlined_env
    missing = sorted(
        name for name in required & server_variables if not re.search(rf"\b{re.escape(name)}\b", config_text)
    )
    skips = (f"{_SKIP_VALIDATION}=1",) if _SKIP_VALIDATION in server_variables else ()
    return (*skips, *(f"{name}={_placeholder_value(project, name)}" for name in missing))


def _placeholder_value(project: NodeProject, name: str) -> str:
    if _DATABASE_VARIABLE.fullmatch(name):
        return next(
            (address for drivers, address in _DATABASE_URLS if drivers & project.runtime_dependencies),
            "file:build.db",
        )
    return next((value for pattern, value in _PLACEHOLDERS if pattern.fullmatch(name)), "1" * 32)


def make_sveltekit_env_dynamic(project: NodeProject, facts: SourceScanResult) -> Iterator[SourceRewrite]:
    """Yield a rewrite that makes SvelteKit read `$env/static/private` variables at startup.

    SvelteKit otherwise inlines them at build time, where no deployment can change them.
    """
    if names := sorted(name for name in facts.inlined_env if not name.startswith(BROWSER_ENV_PREFIXES)):
        code = f"import {{ env }} from '$env/dynamic/private'; export const {{ {', '.join(names)} }} = env;"
        old, new = "$env/static/private", _RUNTIME_ENV_MODULE
        step = f"mkdir -p src/lib/server && echo {shlex.quote(code)} > src/{new.replace('$', '')}"
        step += f" && grep -rl '{old}' src | xargs sed -i 's#{old}#{new}#'"
        reason = "SvelteKit would store the build's placeholder values in the image"
        yield SourceRewrite(file=join_path(project.root, "src"), old=old, new=new, reason=reason, step=step)


_RUNTIME_ENV_MODULE = "$lib/server/settings-of-deployment.js"
