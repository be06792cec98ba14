"""Builds the wheel, and installs it with a systemd unit: `make build` and `make install`."""

import argparse
import os
import re
import sys
import tempfile
from pathlib import Path

from console import build_console
from paths import print_progress, run_logged
from virtualenv import INSTALL_SECONDS, OVERWRITTEN_PACKAGES, ROOT, choose_interpreter, find_uv

UNIT = ROOT / "deploy" / "iarnet@.service"
DEFAULT_PROGRAM = "/usr/local/bin/iarnet"


def main() -> None:
    """Run the command that the arguments name."""
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("build").add_argument("directory", type=Path, nargs="?", default=ROOT / "dist")
    commands.add_parser("install").add_argument("directory", type=Path, metavar="prefix")
    arguments = parser.parse_args()
    if arguments.command == "build":
        print_progress(f"wheel   {build_wheel(arguments.directory)}")
        print_progress(f"wheel   {_build_project(ROOT / 'client', arguments.directory, 'iarnet_client')}")
    else:
        install(arguments.directory.absolute())


def build_wheel(directory: Path) -> Path:
    """Build the wheel in `directory`, with the web console, and return its path."""
    build_console()
    return _build_project(ROOT, directory, "iarnet")


def _build_project(project: Path, directory: Path, name: str) -> Path:
    command = [find_uv(), "build", "--wheel", "--out-dir", str(directory), str(project)]
    run_logged("wheel", command, timeout=INSTALL_SECONDS)
    return max(directory.glob(f"{name}-*.whl"), key=lambda wheel: wheel.stat().st_mtime)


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
