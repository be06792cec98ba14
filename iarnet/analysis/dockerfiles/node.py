"""Dockerfile generation for Node.js applications with npm, pnpm, Yarn or Bun."""

import json
import shlex
from dataclasses import dataclass, field
from posixpath import normpath

from iarnet.analysis.dockerfiles import instructions
from iarnet.analysis.dockerfiles.static_site import NGINX_DOCUMENT_ROOT, NginxSite, nginx_stage
from iarnet.models.source_rewrite import SourceRewrite


@dataclass(frozen=True)
class NodeBuild:
    """Inputs of a Node.js Dockerfile.

    Attributes:
        manager_version: The version of the package manager, if the project pins one.
        copy_source_first: Installation needs the whole source, not only `manifests`.
        may_need_compiler: A dependency may have no prebuilt binary.
        directory: The application's directory, relative to the build context.
        name: The package's name in its workspace.
        script: The package script that builds the application.
        command: The build command, if there is no script.
        turbo_strict_env: Turborepo hides environment variables that its configuration does not list.
        rewrites: Changes to the source before the build. Each `step` is a shell command.
        install_env: `NAME=value` variables for installing dependencies.
        output: The build output that nginx serves, relative to `directory`. If None, `start` runs instead.
        prune: Remove development dependencies after the build.
        system_packages: Debian packages for both stages.
        global_packages: npm packages that the start command needs.
        parent_packages: npm packages that the application expects in its parent directory.
        needs_git: Installation clones Git repositories.
        needs_git_history: The build queries the history of this repository.
        build_args: Names of variables that the build reads and embeds in its output.
        build_env: `NAME=value` variables for the build.
        source_dir: The project's path in the build context, when it is built as a stage of another image.
    """

    version: int
    start: str = ""
    manager: str = "npm"
    manager_version: str = ""
    locked: bool = False
    manifests: tuple[str, ...] = ("package.json",)
    copy_source_first: bool = False
    may_need_compiler: bool = False
    directory: str = "."
    name: str = ""
    script: str | None = None
    command: str = ""
    turbo: bool = False
    turbo_strict_env: bool = False
    rewrites: tuple[SourceRewrite, ...] = ()
    install_env: tuple[str, ...] = ()
    output: str | None = None
    site: NginxSite = field(default_factory=NginxSite)
    prune: bool = False
    manager_at_run: bool = False
    system_packages: tuple[str, ...] = ()
    global_packages: tuple[str, ...] = ()
    parent_packages: tuple[str, ...] = ()
    needs_git: bool = False
    needs_git_history: bool = False
    build_args: tuple[str, ...] = ()
    build_env: tuple[str, ...] = ()
    port: int | None = None
    env: tuple[tuple[str, str], ...] = ()
    source_dir: str = "."


def generate_node_dockerfile(build: NodeBuild) -> str:
    """Generate a Dockerfile for a Node.js application.

    With `output`, nginx serves the build output as user 101. Otherwise Node.js runs as the image's user 1000, which
    owns `/app`.
    """
    workdir = "/app" if build.directory == "." else f"/app/{build.directory}"
    if build.output is not None:
        copy = f"COPY --from=build {workdir}/{build.output} {NGINX_DOCUMENT_ROOT}"
        return instructions.join_lines(*_build_stage(build, workdir), "", *nginx_stage(copy, build.site))
    return instructions.join_lines(*_build_stage(build, workdir), "", *_run_stage(build, workdir))


def frontend_build_stage(build: NodeBuild) -> tuple[list[str | None], str]:
    """Return a front-end build stage named `pages`, and the path of its output in that stage."""
    return _build_stage(build, "/app", "pages"), normpath(f"/app/{build.output}")


def _build_stage(build: NodeBuild, workdir: str, name: str = "build") -> list[str | None]:
    has_build_step = bool(build.script or build.command)
    production = not has_build_step and build.prune
    return [
        f"FROM node:{build.version}-slim AS {name}",
        # Disables interactive prompts. An ENV would take precedence over the build's own variables.
        "ARG CI=true",
        *(f"ARG {variable}" for variable in build.install_env),
        "ENV YARN_NODE_LINKER=node-modules" if _is_yarn_berry(build) else None,
        instructions.apt_install(
            (
                *build.system_packages,
                *(("ca-certificates", "git") if build.needs_git or build.needs_git_history else ()),
            )
        ),
        _install_manager_step(build),
        "WORKDIR /app",
        *([_copy_all(build)] if build.copy_source_first else [_copy(build, path) for path in build.manifests]),
        _install_step(build, production=production) if build.manifests else None,
        instructions.format_run_instruction(
            "npm", "install", "--prefix", "/extra", "--no-save", "--no-audit", "--no-fund", *build.parent_packages
        )
        if build.parent_packages
        else None,
        # npm cannot install into the root directory, where Node.js looks last.
        "RUN mv /extra/node_modules /node_modules" if build.parent_packages else None,
        None if build.copy_source_first else _copy_all(build),
        instructions.GIT_INIT_STEP if build.needs_git_history else None,
        *(f"ARG {name}" for name in (*build.build_args, *build.build_env)),
        *(
            f"RUN {command}" if workdir == "/app" else f"RUN cd {workdir} && {command}"
            for command in dict.fromkeys(rewrite.step for rewrite in build.rewrites)
        ),
        # Before version 1.6, Turborepo only works from the workspace root.
        instructions.format_run_instruction(*_build_command(build)) if _uses_turbo(build) else None,
        None if workdir == "/app" else f"WORKDIR {workdir}",
        instructions.format_run_instruction(*_build_command(build))
        if has_build_step and not _uses_turbo(build)
        else None,
        _prune_step(build) if build.prune and has_build_step else None,
    ]


def _run_stage(build: NodeBuild, workdir: str) -> list[str | None]:
    binaries = (
        "/app/node_modules/.bin" if workdir == "/app" else f"{workdir}/node_modules/.bin:/app/node_modules/.bin"
    )
    return [
        f"FROM node:{build.version}-slim",
        f"ENV NODE_ENV=production PATH={binaries}:$PATH",
        instructions.env_instruction(dict(build.env)),
        instructions.apt_install(build.system_packages),
        _install_manager_step(build) if build.manager_at_run else None,
        # Installed globally, so that the project's package manager cannot prune them.
        instructions.format_run_instruction("npm", "install", "--global", *build.global_packages)
        if build.global_packages
        else None,
        "WORKDIR /app",
        "RUN chown 1000:1000 /app",
        "COPY --from=build /node_modules /node_modules" if build.parent_packages else None,
        "COPY --from=build --chown=1000:1000 /app /app",
        None if workdir == "/app" else f"WORKDIR {workdir}",
        "USER 1000",
        instructions.expose_instruction(build.port),
        instructions.cmd_instruction(build.start),
    ]


def _copy(build: NodeBuild, path: str) -> str:
    """Return a `COPY` that keeps the relative path of a file or directory."""
    return f"COPY {json.dumps([path if build.source_dir == '.' else f'{build.source_dir}/{path}', path])}"


def _copy_all(build: NodeBuild) -> str:
    return "COPY . ." if build.source_dir == "." else f"COPY {json.dumps([build.source_dir, '.'])}"


def _is_yarn_berry(build: NodeBuild) -> bool:
    return build.manager == "yarn" and build.manager_version.split(".")[0] not in ("", "1")


def _install_manager_step(build: NodeBuild) -> str | None:
    """Return the step that installs the package manager. `--force` replaces the Yarn 1 that some images include."""
    package = {"pnpm": f"pnpm@{build.manager_version or '9'}", "bun": f"bun@{build.manager_version or '1'}"}.get(
        build.manager
    )
    if build.manager == "yarn":
        package = f"@yarnpkg/cli-dist@{build.manager_version}" if _is_yarn_berry(build) else "yarn@1"
    return instructions.format_run_instruction("npm", "install", "--global", "--force", package) if package else None


def _install_step(build: NodeBuild, *, production: bool) -> str:
    """Return the step that installs dependencies. A lock file is never resolved again.

    A second attempt ignores npm's peer dependencies, as the author may have. It also installs a compiler if a package
    may have no binary for this Node.js version.
    """
    exact = _install_command(build, production=production)
    if build.manager != "npm" and not build.may_need_compiler:
        return instructions.format_run_instruction(*exact)
    fallback = shlex.join([*exact, *(["--legacy-peer-deps"] if build.manager == "npm" else [])])
    if build.may_need_compiler:
        tools = instructions.apt_install(("python3", "make", "g++")) or ""
        fallback = f"{{ {tools.removeprefix('RUN ')} && {fallback}; }}"
    return f"RUN {shlex.join(exact)} || {fallback}"


def _install_command(build: NodeBuild, *, production: bool) -> list[str]:
    if build.manager == "npm":
        return [
            "npm",
            "ci" if build.locked else "install",
            "--no-audit",
            "--no-fund",
            *(["--omit=dev"] if production else []),
        ]
    if build.manager == "pnpm":
        return ["pnpm", "install", *_lock_file_flags(build), *(["--prod"] if production else [])]
    if _is_yarn_berry(build):
        return ["yarn", "install", "--immutable" if build.locked else "--no-immutable"]
    # Yarn 1 aborts a download after 30 s even if it is making progress.
    timeout = ["--network-timeout", "600000"] if build.manager == "yarn" else []
    return [build.manager, "install", *_lock_file_flags(build), *(["--production"] if production else []), *timeout]


def _lock_file_flags(build: NodeBuild) -> list[str]:
    """Return the lock file flag. In CI, pnpm only creates a lock file when explicitly told to."""
    return (
        ["--frozen-lockfile" if build.locked else "--no-frozen-lockfile"]
        if build.locked or build.manager == "pnpm"
        else []
    )


def _uses_turbo(build: NodeBuild) -> bool:
    return bool(build.directory != "." and build.turbo and build.name and build.script)


def _build_command(build: NodeBuild) -> list[str]:
    """Return the build command. In a workspace, dependencies are built first if the tool can order them."""
    script = build.script
    if not script:
        return ["npx", *build.command.split()]
    if _uses_turbo(build):
        # Turborepo 2 hides environment variables that its configuration does not list.
        loose = ["--env-mode=loose"] if build.turbo_strict_env else []
        return ["npx", "turbo", "run", script, f"--filter={build.name}...", *loose]
    if build.directory != "." and build.manager == "pnpm" and build.name:
        return ["pnpm", "--filter", f"{build.name}...", "run", script]
    return [build.manager, "run", script]


def _prune_step(build: NodeBuild) -> str | None:
    """Return the step that removes development dependencies. Yarn 2+, Bun and workspaces have no safe way to."""
    if build.directory != "." or build.manager == "bun" or _is_yarn_berry(build):
        return None
    if build.manager == "yarn":
        return instructions.format_run_instruction(
            "yarn", "install", "--production", "--ignore-scripts", "--prefer-offline"
        )
    if build.manager == "pnpm":
        return instructions.format_run_instruction("pnpm", "prune", "--prod")
    return instructions.format_run_instruction("npm", "prune", "--omit=dev")
