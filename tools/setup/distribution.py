"""Build and install what IARNet distributes: `make build`, `make docker-build`, `make release` and `make install`."""

import argparse
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from bill_of_materials import write_bill_of_materials
from conda_programs import ensure_package
from console import build_console
from paths import exclusive_lock, print_progress, run_logged
from virtualenv import INSTALL_SECONDS, OVERWRITTEN_PACKAGES, ROOT, choose_interpreter, find_uv

UNIT = ROOT / "deploy" / "iarnet@.service"
DEFAULT_PROGRAM = "/usr/local/bin/iarnet"
CHART = "deploy/helm/iarnet"
RELEASE = ROOT / "dist" / "release"
VERSION_SOURCES = (
    ("iarnet/__init__.py", "__version__", r'^__version__ = "(.+)"'),
    (f"{CHART}/Chart.yaml", "version", r'^version: "?([^"\s]+)'),
    (f"{CHART}/Chart.yaml", "appVersion", r'^appVersion: "?([^"\s]+)'),
    (f"{CHART}/values.yaml", "image.tag", r'^  tag: "?([^"\s]+)'),
    ("CHANGELOG.md", "first section", r"^## (\S+)"),
)
"""File, field, and the pattern whose first match is the version."""


def main() -> None:
    """Run the command that the arguments name."""
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("build").add_argument("directory", type=Path, nargs="?", default=ROOT / "dist")
    commands.add_parser("image").add_argument("name")
    commands.add_parser("release")
    commands.add_parser("install").add_argument("directory", type=Path, metavar="prefix")
    arguments = parser.parse_args()
    if arguments.command == "build":
        for wheel in build_wheels(arguments.directory):
            print_progress(f"wheel   {wheel}")
    elif arguments.command == "image":
        build_image(arguments.name)
    elif arguments.command == "release":
        build_release()
    else:
        install(arguments.directory.absolute())


def build_wheels(directory: Path) -> tuple[Path, Path]:
    """Build the wheels of the node and of the client in `directory`, and return their paths."""
    return build_wheel(directory), _build_project(ROOT / "client", directory, "iarnet_client")


def build_wheel(directory: Path) -> Path:
    """Build the wheel in `directory`, with the web console, and return its path."""
    build_console()
    return _build_project(ROOT, directory, "iarnet")


def _build_project(project: Path, directory: Path, name: str) -> Path:
    command = [find_uv(), "build", "--wheel", "--out-dir", str(directory), str(project)]
    run_logged("wheel", command, timeout=INSTALL_SECONDS)
    return max(directory.glob(f"{name}-*.whl"), key=lambda wheel: wheel.stat().st_mtime)


def build_image(name: str) -> None:
    """Build the container image in the Docker engine, and exit if that fails."""
    if not shutil.which("docker"):
        sys.exit("The Docker CLI is missing. Install it, or run `make machine`.")
    if subprocess.run(["docker", "build", "--tag", name, str(ROOT)], check=False).returncode:
        sys.exit(f"Cannot build the image {name}. See Docker's output above.")


def build_release() -> None:
    """Build the wheels, the chart, the image archive, the bill of materials and `SHA256SUMS` in `RELEASE`.

    The directory exists only if it is complete. An earlier release is removed once the checks have passed.

    Raises:
        SystemExit: The tree has uncommitted changes, the versions disagree, a program is missing, or a step fails.
    """
    commit, version = _read_clean_commit(), _read_version()
    helm, syft = _find_program("kubernetes-helm", "helm"), _find_program("syft", "syft")
    partial = RELEASE.with_suffix(".partial")
    with exclusive_lock("release"):
        shutil.rmtree(partial, ignore_errors=True)
        if RELEASE.exists():
            shutil.rmtree(RELEASE.rename(partial))
        partial.mkdir(parents=True)
        try:
            build_wheels(partial)
            (partial / ".gitignore").unlink(missing_ok=True)  # from uv
            package = [helm, "package", str(ROOT / CHART), "--destination", str(partial)]
            run_logged("chart", package, timeout=INSTALL_SECONDS)
            archive = _save_image(f"iarnet:{version}", partial / f"iarnet-{version}-image.tar")
            bill = partial / f"iarnet-{version}.cdx.json"
            write_bill_of_materials(bill, archive, syft=syft, version=version, commit=commit)
            if _read_clean_commit() != commit:
                sys.exit("Another commit was checked out during the build. Run `make release` again.")
            _write_checksums(partial)
            partial.rename(RELEASE)
        finally:
            shutil.rmtree(partial, ignore_errors=True)
    for path in sorted(RELEASE.iterdir()):
        print_progress(f"release {path.relative_to(ROOT)}")


def _read_clean_commit() -> str:
    if changes := _run_git("status", "--porcelain", "--untracked-files=normal"):
        sys.exit(f"The working tree has uncommitted changes:\n{changes}\nCommit or remove them before a release.")
    return _run_git("rev-parse", "HEAD")


def _run_git(*arguments: str) -> str:
    result = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, timeout=60, check=False)
    if result.returncode:
        sys.exit(f"{result.stderr}Cannot read the state of {ROOT}. Build a release in a Git checkout.")
    return result.stdout.rstrip()


def _read_version() -> str:
    versions = {}
    for file, field, pattern in VERSION_SOURCES:
        found = re.search(pattern, (ROOT / file).read_text(), re.MULTILINE)
        versions[f"{file} ({field})"] = found[1] if found else "missing"
    version, *others = set(versions.values())
    if others:
        listed = "".join(f"  {place}: {each}\n" for place, each in versions.items())
        sys.exit(f"The versions disagree:\n{listed}Set all of them to the version of the release, and commit.")
    return version


def _find_program(package: str, name: str) -> str:
    """Return the pinned program from conda-forge, or without micromamba the one on the PATH."""
    missing = f"A release needs {name}. Install it, or install micromamba, which then downloads it."
    return shutil.which(name, path=ensure_package(package)) or sys.exit(missing)


def _save_image(name: str, archive: Path) -> Path:
    build_image(name)
    run_logged("image", ["docker", "save", "--output", str(archive), name], timeout=INSTALL_SECONDS)
    archive.chmod(0o644)  # Docker makes it private
    return archive


def _write_checksums(directory: Path) -> None:
    lines = []
    for path in sorted(directory.iterdir()):
        with path.open("rb") as file:
            lines.append(f"{hashlib.file_digest(file, 'sha256').hexdigest()}  {path.name}\n")
    (directory / "SHA256SUMS").write_text("".join(lines))


def install(prefix: Path) -> None:
    """Install the wheel with the locked versions into `lib/iarnet` under `prefix`, with a link and a unit file."""
    if not re.fullmatch(r"[\w./+-]+", str(prefix)):
        sys.exit(f"The prefix {prefix} has characters that a unit file would misread. Choose another PREFIX.")
    if not os.access(next(path for path in (prefix, *prefix.parents) if path.exists()), os.W_OK):
        sys.exit(f"Cannot write to {prefix}. Run `sudo make install`, or choose another PREFIX.")
    environment, program = prefix / "lib" / "iarnet", prefix / "bin" / "iarnet"
    _install_wheel(environment)
    unit = prefix / "lib" / "systemd" / "system" / UNIT.name
    for directory in (program.parent, unit.parent):
        directory.mkdir(parents=True, exist_ok=True)
    program.unlink(missing_ok=True)
    program.symlink_to(environment / "bin" / "iarnet")
    unit.write_text(UNIT.read_text().replace(DEFAULT_PROGRAM, str(program)))
    print_progress(f"install {program} and {unit}")
    print_progress("Start it with: sudo systemctl daemon-reload && sudo systemctl enable --now iarnet@$USER")


def _install_wheel(environment: Path) -> None:
    with tempfile.TemporaryDirectory() as directory:
        # The lock serves as constraints only, because it also lists the test dependencies.
        constraints = Path(directory, "constraints.txt")
        pins = re.findall(r"^[\w.-]+==[^ ;]+", (ROOT / "requirements.lock").read_text(), re.MULTILINE)
        constraints.write_text("\n".join(pins))
        wheel = build_wheel(Path(directory))
        # Copies, because hard links would share their files with a user's cache.
        pip = ("pip", "install", "--python", str(environment), "--link-mode=copy", "--constraint", str(constraints))
        for arguments in (
            ("venv", "--allow-existing", "--python", choose_interpreter(), str(environment)),
            (*pip, "--reinstall-package", "iarnet", str(wheel)),
            (*pip, "--compile-bytecode", "--no-deps", "--reinstall", *OVERWRITTEN_PACKAGES),
        ):
            run_logged("install", [find_uv(), *arguments], timeout=INSTALL_SECONDS)


if __name__ == "__main__":
    main()
