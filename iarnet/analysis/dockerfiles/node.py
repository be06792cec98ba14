"""The Dockerfile of a Node program, whichever package manager it uses."""

import json
import shlex
from dataclasses import dataclass, field, replace
from posixpath import normpath

from iarnet.analysis.dockerfiles import dockerfile
from iarnet.analysis.dockerfiles.static import DOCUMENTS, Site, nginx_stage


@dataclass(frozen=True)
class NodeBuild:
    """`folder` is where the program lives below the context. `script` builds it, or `command` where it is no script;
    `output` (relative to `folder`) is what nginx then serves, or else `start` runs. `prune`: what only the build
    needed is removed.

    `within`: where the project is below the context, for a stage of another program's image.

    `before` are commands that change the code before it is built.

    `skips` are settings of the installation, `settings` of the build, `arguments` such that it reads and bakes in;
    `compiles`: a package may be there as source alone; `adds` packages that the start command needs, `above` such
    that the program finds in the folder above it. `git`: the installation fetches repositories; `dated`: the build
    asks for the history of this one.
    """

    version: int
    start: str = ""
    manager: str = "npm"
    release: str = ""
    locked: bool = False
    manifests: tuple[str, ...] = ("package.json",)
    early: bool = False
    compiles: bool = False
    folder: str = "."
    name: str = ""
    script: str | None = None
    command: str = ""
    turbo: bool = False
    strict: bool = False
    before: tuple[str, ...] = ()
    skips: tuple[str, ...] = ()
    output: str | None = None
    site: Site = field(default_factory=Site)
    prune: bool = False
    manager_at_run: bool = False
    system: tuple[str, ...] = ()
    adds: tuple[str, ...] = ()
    above: tuple[str, ...] = ()
    git: bool = False
    dated: bool = False
    arguments: tuple[str, ...] = ()
    settings: tuple[str, ...] = ()
    port: int | None = None
    env: tuple[tuple[str, str], ...] = ()
    within: str = "."


def node_recipe(build: NodeBuild) -> str:
    """Served by nginx as user 101 with `output`, else run by Node as the image's own user 1000, who owns `/app`."""
    at = "/app" if build.folder == "." else f"/app/{build.folder}"
    if build.output is not None:
        copy = f"COPY --from=build {at}/{build.output} {DOCUMENTS}"
        return dockerfile.joined(*_build_stage(build, at), "", *nginx_stage(copy, build.site))
    return dockerfile.joined(*_build_stage(build, at), "", *_run_stage(build, at))


def pages_stage(build: NodeBuild) -> tuple[list[str | None], str]:
    """A stage called `pages`, and where its `output` is there."""
    return _build_stage(build, "/app", "pages"), normpath(f"/app/{build.output}")


def _build_stage(build: NodeBuild, at: str, name: str = "build") -> list[str | None]:
    built = bool(build.script or build.command)
    production = not built and build.prune
    return [
        f"FROM node:{build.version}-slim AS {name}",
        # Nobody is there to be asked. No ENV, which would win over the settings of the build.
        "ARG CI=true",
        *(f"ARG {setting}" for setting in build.skips),
        "ENV YARN_NODE_LINKER=node-modules" if _berry(build) else None,
        dockerfile.apt((*build.system, *(("ca-certificates", "git") if build.git or build.dated else ()))),
        _manager(build),
        "WORKDIR /app",
        *([_copy_all(build)] if build.early else [_copy(build, path) for path in build.manifests]),
        _installed(build, production=production),
        dockerfile.run("npm", "install", "--prefix", "/", "--no-save", "--no-audit", "--no-fund", *build.above)
        if build.above
        else None,
        None if build.early else _copy_all(build),
        dockerfile.COMMIT if build.dated else None,
        *(f"ARG {name}" for name in (*build.arguments, *build.settings)),
        *(f"RUN {command}" if at == "/app" else f"RUN cd {at} && {command}" for command in build.before),
        # Before 1.6 it only works from above.
        dockerfile.run(*_script(build)) if _by_turbo(build) else None,
        None if at == "/app" else f"WORKDIR {at}",
        dockerfile.run(*_script(build)) if built and not _by_turbo(build) else None,
        _pruned(build) if build.prune and built else None,
    ]


def _run_stage(build: NodeBuild, at: str) -> list[str | None]:
    binaries = "/app/node_modules/.bin" if at == "/app" else f"{at}/node_modules/.bin:/app/node_modules/.bin"
    return [
        f"FROM node:{build.version}-slim",
        f"ENV NODE_ENV=production PATH={binaries}:$PATH",
        dockerfile.env(dict(build.env)),
        dockerfile.apt(build.system),
        _manager(build) if build.manager_at_run else None,
        # For all: no manager that looks after the project's own packages removes it.
        dockerfile.run("npm", "install", "--global", *build.adds) if build.adds else None,
        "WORKDIR /app",
        "RUN chown 1000:1000 /app",
        "COPY --from=build /node_modules /node_modules" if build.above else None,
        "COPY --from=build --chown=1000:1000 /app /app",
        None if at == "/app" else f"WORKDIR {at}",
        "USER 1000",
        dockerfile.expose(build.port),
        dockerfile.cmd(build.start),
    ]


def _copy(build: NodeBuild, path: str) -> str:
    """A folder keeps its name, a file its place."""
    return f"COPY {json.dumps([path if build.within == '.' else f'{build.within}/{path}', path])}"


def _copy_all(build: NodeBuild) -> str:
    return "COPY . ." if build.within == "." else f"COPY {json.dumps([build.within, '.'])}"


def _berry(build: NodeBuild) -> bool:
    return build.manager == "yarn" and build.release.split(".")[0] not in ("", "1")


def _manager(build: NodeBuild) -> str | None:
    """npm comes with the image, in some versions yarn 1 as well: `--force` replaces it."""
    package = {"pnpm": f"pnpm@{build.release or '9'}", "bun": f"bun@{build.release or '1'}"}.get(build.manager)
    if build.manager == "yarn":
        package = f"@yarnpkg/cli-dist@{build.release}" if _berry(build) else "yarn@1"
    return dockerfile.run("npm", "install", "--global", "--force", package) if package else None


def _installed(build: NodeBuild, *, production: bool) -> str:
    """Exactly what the lock file says; where it does not fit the manifest any more, or packages disagree about their
    neighbours, by the manifest and whoever disagrees, as on their author's machine. With a
    compiler, where nobody has compiled a package for this version of Node."""
    exact = _install(build, production=production)
    if build.manager != "npm" and not build.locked:
        return dockerfile.run(*exact)
    loose = _install(replace(build, locked=False), production=production)
    again = shlex.join([*loose, *(["--legacy-peer-deps"] if build.manager == "npm" else [])])
    if build.compiles:
        tools = dockerfile.apt(("python3", "make", "g++")) or ""
        again = f"{{ {tools.removeprefix('RUN ')} && {again}; }}"
    return f"RUN {shlex.join(exact)} || {again}"


def _install(build: NodeBuild, *, production: bool) -> list[str]:
    if build.manager == "npm":
        return [
            "npm",
            "ci" if build.locked else "install",
            "--no-audit",
            "--no-fund",
            *(["--omit=dev"] if production else []),
        ]
    if build.manager == "pnpm":
        return ["pnpm", "install", *_frozen(build), *(["--prod"] if production else [])]
    if _berry(build):
        return ["yarn", "install", "--immutable" if build.locked else "--no-immutable"]
    # Yarn 1 gives up on a large package after half a minute, however much of it has come.
    patience = ["--network-timeout", "600000"] if build.manager == "yarn" else []
    return [build.manager, "install", *_frozen(build), *(["--production"] if production else []), *patience]


def _frozen(build: NodeBuild) -> list[str]:
    """In a CI environment pnpm refuses to make a lock file unless it is told to."""
    return (
        ["--frozen-lockfile" if build.locked else "--no-frozen-lockfile"]
        if build.locked or build.manager == "pnpm"
        else []
    )


def _by_turbo(build: NodeBuild) -> bool:
    return bool(build.folder != "." and build.turbo and build.name and build.script)


def _script(build: NodeBuild) -> list[str]:
    """In a workspace what the program depends on is built first, where a tool can tell the order."""
    script = build.script
    if not script:
        return ["npx", *build.command.split()]
    if _by_turbo(build):
        # Since its second version it hides the settings that its configuration does not list.
        loose = ["--env-mode=loose"] if build.strict else []
        return ["npx", "turbo", "run", script, f"--filter={build.name}...", *loose]
    if build.folder != "." and build.manager == "pnpm" and build.name:
        return ["pnpm", "--filter", f"{build.name}...", "run", script]
    return [build.manager, "run", script]


def _pruned(build: NodeBuild) -> str | None:
    """Yarn 2 and later, bun and workspaces have no safe way to do this."""
    if build.folder != "." or build.manager == "bun" or _berry(build):
        return None
    if build.manager == "yarn":
        return dockerfile.run("yarn", "install", "--production", "--ignore-scripts", "--prefer-offline")
    if build.manager == "pnpm":
        return dockerfile.run("pnpm", "prune", "--prod")
    return dockerfile.run("npm", "prune", "--omit=dev")
