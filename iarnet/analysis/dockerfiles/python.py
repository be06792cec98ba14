"""Dockerfile generation for Python applications: a virtual environment built in one stage and run in the next."""

import json
import shlex
from dataclasses import dataclass

from iarnet.analysis.dockerfiles import instructions
from iarnet.analysis.dockerfiles.python_system_packages import required_system_packages

COPY_SOURCE = "COPY --from=build /venv /venv\nCOPY --chown=10001:10001 . ."


@dataclass(frozen=True)
class PythonBuild:
    """Inputs of a Python Dockerfile.

    Attributes:
        start: The start command. Without one, the image is only an environment for other commands.
        locked: The project lists every package with its version. Other packages are installed around them.
        manifests: The files needed to install dependencies, relative to the build context.
        packages: Requirements to install if there is no `requirements` file.
        extra_requirements: Packages and version caps that the manifests omit.
        system_packages: Operating system packages that the project lists, possibly for another distribution.
        start_packages: Packages that the start command needs but the manifests do not list.
        vcs: A dependency is installed from a Git repository.
        install_project: The application is itself an installable package.
        version_variables: Environment variables that supply the package version in place of Git metadata.
        member: The package's name, if the build context is a uv workspace.
        local_packages: The repository's packages that the application needs, relative to its directory.
        directory: The application's directory, relative to the build context.
    """

    version: str
    start: str
    manager: str = "pip"
    locked: bool = False
    manifests: tuple[str, ...] = ()
    requirements: str | None = None
    packages: tuple[str, ...] = ()
    extra_requirements: tuple[str, ...] = ()
    system_packages: tuple[str, ...] = ()
    start_packages: tuple[str, ...] = ()
    dependencies: frozenset[str] = frozenset()
    vcs: bool = False
    install_project: bool = False
    version_variables: tuple[str, ...] = ()
    port: int | None = None
    env: tuple[tuple[str, str], ...] = ()
    member: str | None = None
    local_packages: tuple[str, ...] = ()
    directory: str = "."


def generate_python_dockerfile(build: PythonBuild) -> str:
    """Generate a two-stage Dockerfile. The final image has no build tools and runs as user 10001."""
    compile_with, run_with = required_system_packages(build.dependencies)
    return instructions.join_lines(
        f"FROM python:{build.version}-slim AS build",
        "ENV PIP_NO_CACHE_DIR=1 PIP_DISABLE_PIP_VERSION_CHECK=1 PYTHONDONTWRITEBYTECODE=1",
        instructions.apt_install(tuple(sorted(compile_with | ({"git"} if build.vcs else set())))),
        _system_packages_step(build),
        _install_manager_step(build),
        "RUN python -m venv /venv",
        "ENV VIRTUAL_ENV=/venv PATH=/venv/bin:$PATH",
        "WORKDIR /app",
        instructions.env_instruction(dict.fromkeys(build.version_variables, "0.0.0")),
        *_dependency_steps(build),
        _added_packages_step(build),
        *_project_steps(build),
        "",
        f"FROM python:{build.version}-slim",
        "ENV PATH=/venv/bin:$PATH PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1"
        + (" FORWARDED_ALLOW_IPS=*" if build.start else ""),
        instructions.env_instruction(dict(build.env)),
        instructions.apt_install(tuple(sorted(run_with))),
        _system_packages_step(build),
        "RUN useradd --uid 10001 --create-home app && mkdir /app && chown 10001:10001 /app",
        "WORKDIR /app",
        COPY_SOURCE,
        f"WORKDIR /app/{build.directory}" if build.directory != "." else None,
        "USER 10001",
        instructions.expose_instruction(build.port),
        instructions.cmd_instruction(build.start) if build.start else None,
    )


def _system_packages_step(build: PythonBuild) -> str | None:
    """Install system packages one by one and ignore failures: a package named differently on Debian is usually
    already present.
    """
    if not build.system_packages:
        return None
    install = "apt-get install --yes --no-install-recommends $package || true"
    loop = f"for package in {' '.join(build.system_packages)}; do {install}; done"
    return f"RUN apt-get update && {loop}; rm -rf /var/lib/apt/lists/*"


def _install_manager_step(build: PythonBuild) -> str | None:
    """Install the package manager outside the virtual environment that it populates."""
    # PDM sets no upper bounds, and fails with some later releases of its dependencies.
    package = "pdm[locked]" if build.manager == "pdm" else build.manager
    return None if build.manager == "pip" else instructions.format_run_instruction("pip", "install", package)


def _dependency_steps(build: PythonBuild) -> list[str]:
    copy = [f"COPY {json.dumps([path, path])}" for path in build.manifests]
    if build.local_packages:
        copy = ["COPY . .", *([f"WORKDIR /app/{build.directory}"] if build.directory != "." else [])]
    if build.manager == "uv":
        environment = "ENV UV_PROJECT_ENVIRONMENT=/venv UV_PYTHON_DOWNLOADS=never UV_NO_CACHE=1 UV_LINK_MODE=copy"
        if build.member:
            return [
                environment,
                "COPY . .",
                instructions.format_run_instruction(*_UV_SYNC, "--no-editable", "--package", build.member),
            ]
        return [environment, *copy, instructions.format_run_instruction(*_UV_SYNC, "--no-install-project")]
    if build.manager == "poetry":
        install = ("poetry", "install", "--only", "main", "--no-root", "--no-interaction", "--no-cache")
        return [*copy, "ENV POETRY_INSTALLER_RE_RESOLVE=false", instructions.format_run_instruction(*install)]
    if build.manager in ("pdm", "pipenv"):
        # pip requires a hash of every package or of none, and a Git checkout has none.
        export = {
            "pdm": f"pdm export --prod{' --no-hashes' * build.vcs} --output",
            "pipenv": f"pipenv requirements{' --hash' * (not build.vcs)} >",
        }[build.manager]
        path = "/tmp/requirements.txt"
        return [*copy, f"RUN {export} {path}", instructions.format_run_instruction(*_PIP_EXACT, path)]
    if build.requirements and build.locked:
        # A list of versions that was written by hand lacks the indirect dependencies.
        resolve = shlex.join(("pip", "install", "--requirement", build.requirements, *build.extra_requirements))
        complete = f'RUN case "$(pip check)" in *"not installed"*) {resolve};; esac'
        return [*copy, instructions.format_run_instruction(*_PIP_EXACT, build.requirements), complete]
    if build.requirements:
        return [
            *copy,
            instructions.format_run_instruction(
                "pip", "install", "--requirement", build.requirements, *build.extra_requirements
            ),
        ]
    packages = (*build.local_packages, *build.packages, *build.extra_requirements)
    return [*copy, instructions.format_run_instruction("pip", "install", *packages)] if packages else []


_UV_SYNC = ("uv", "sync", "--frozen", "--no-dev", "--inexact")
_PIP_EXACT = ("pip", "install", "--no-deps", "--requirement")


def _added_packages_step(build: PythonBuild) -> str | None:
    """Install what the manifests omit. Constraints make pip choose versions that work with the locked ones."""
    if not build.locked:
        install = instructions.format_run_instruction("pip", "install", *build.start_packages)
        return install if build.start_packages else None
    packages = shlex.join((*build.start_packages, *(build.extra_requirements if build.manager == "pip" else ())))
    freeze = "pip list --format freeze --exclude setuptools > /tmp/locked.txt"
    return f"RUN {freeze} && pip install --constraint /tmp/locked.txt {packages}" if packages else None


def _project_steps(build: PythonBuild) -> list[str]:
    if not build.install_project or build.member:
        return []
    copy = [] if build.local_packages else ["COPY . ."]
    if build.manager == "uv":
        return [*copy, instructions.format_run_instruction(*_UV_SYNC, "--no-editable")]
    return [*copy, instructions.format_run_instruction("pip", "install", "--no-deps", ".")]
