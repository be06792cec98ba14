"""The virtual environment `.venv`: what `requirements.lock` names, checked by hash, and this project, editable."""

import hashlib
import os
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

from paths import Stopwatch, cache_directory, exclusively, run_logged, say

ROOT = Path(__file__).resolve().parent.parent
VENV = ROOT / ".venv"
INSTALL_SECONDS = 1200
SYSTEM_PYTHON = "/usr/bin/python3"
OLDEST = (3, 11)
# `xds-protos` has old copies of what these have, and which of them comes last is chance.
BURIED = ("googleapis-common-protos", "opentelemetry-proto")


def main() -> None:
    """Create or refresh it; at once when nothing that it depends on has changed."""
    interpreter = _interpreter()
    stamp, wanted = VENV / ".stamp", _fingerprint(interpreter)
    if (VENV / "bin" / "python").exists() and stamp.exists() and stamp.read_text() == wanted:
        return
    watch = Stopwatch()
    uv = _uv()
    python = ("--python", str(VENV / "bin" / "python"))
    locked = ("--compile-bytecode", "--require-hashes")
    again = [word for name in BURIED for word in ("--reinstall-package", name)]
    with exclusively("environment"):
        for arguments in (
            ("venv", "--allow-existing", "--python", interpreter, str(VENV)),
            ("pip", "sync", *python, *locked, str(ROOT / "requirements.lock")),
            ("pip", "install", *python, *locked, *again, "--no-deps", "-r", str(ROOT / "requirements.lock")),
            ("pip", "install", *python, "--no-deps", "--editable", str(ROOT)),
        ):
            run_logged("venv", [uv, *arguments], timeout=INSTALL_SECONDS)
        stamp.write_text(wanted)
    say(f"venv    {VENV.name} ({watch})")


def _fingerprint(interpreter: str) -> str:
    digest = hashlib.sha256(f"{interpreter} {sys.version}".encode())
    for name in ("pyproject.toml", "requirements.lock"):
        digest.update((ROOT / name).read_bytes())
    return digest.hexdigest()


def _interpreter() -> str:
    """This Python if it was chosen (`make PYTHON=…`) or compiled for speed, else the system's if that is new enough.

    What pyenv or a plain `make` compiles needs 1.4 times the CPU time of what distributions ship.
    """
    if "PYTHON" in os.environ or "--enable-optimizations" in (sysconfig.get_config_var("CONFIG_ARGS") or ""):
        return sys.executable
    probe = [SYSTEM_PYTHON, "-c", f"import sys; sys.exit(sys.version_info < {OLDEST})"]
    if os.access(SYSTEM_PYTHON, os.X_OK) and subprocess.run(probe, check=False).returncode == 0:
        return SYSTEM_PYTHON
    return sys.executable


def _uv() -> str:
    """The machine's uv, else one in an environment of its own in the cache: five times as fast as pip."""
    if found := shutil.which("uv"):
        return found
    home = cache_directory() / "uv"
    with exclusively("uv"):
        if not (home / "bin" / "uv").exists():
            run_logged("venv", [sys.executable, "-m", "venv", "--clear", str(home)], timeout=INSTALL_SECONDS)
            run_logged("venv", [str(home / "bin" / "pip"), "install", "uv"], timeout=INSTALL_SECONDS)
    return str(home / "bin" / "uv")


if __name__ == "__main__":
    main()
