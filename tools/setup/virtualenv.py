"""Create `.venv` with the hash-checked packages of `requirements.lock` and this project in editable mode.

With `--runtime`, it leaves out the development tools, but keeps those that are installed.
"""

import hashlib
import os
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

from paths import Stopwatch, cache_directory, exclusive_lock, print_progress, run_logged

ROOT = Path(__file__).resolve().parents[2]
VENV = ROOT / ".venv"
INSTALL_SECONDS = 1200
SYSTEM_PYTHON = "/usr/bin/python3"
MINIMUM_VERSION = (3, 11)
# `xds-protos` ships outdated copies of these packages' files, so they are reinstalled last.
OVERWRITTEN_PACKAGES = ("googleapis-common-protos", "opentelemetry-proto")


def main() -> None:
    """Create or refresh the environment; return immediately if its inputs are unchanged."""
    interpreter = choose_interpreter()
    is_runtime, complete = sys.argv[1:] == ["--runtime"], _fingerprint(interpreter)
    stamp, wanted = VENV / ".stamp", f"{complete} runtime" if is_runtime else complete
    if (VENV / "bin" / "python").exists() and stamp.exists() and stamp.read_text() in (wanted, complete):
        return
    watch = Stopwatch()
    uv = find_uv()
    python = ("--python", str(VENV / "bin" / "python"))
    lock = str(ROOT / "requirements.lock")
    # uv also verifies the hashes of constraints.
    install = ("pip", "install", *python, "--compile-bytecode", "--constraint", lock)
    sync = ("pip", "sync", *python, "--compile-bytecode", "--require-hashes", lock)
    with exclusive_lock("environment"):
        for arguments in (
            ("venv", "--allow-existing", "--python", interpreter, str(VENV)),
            (*install, "--only-binary=:all:", "-r", str(ROOT / "pyproject.toml")) if is_runtime else sync,
            (*install, "--no-deps", "--reinstall", *OVERWRITTEN_PACKAGES),
            ("pip", "install", *python, "--no-deps", "--editable", str(ROOT)),
        ):
            run_logged("venv", [uv, *arguments], timeout=INSTALL_SECONDS)
        stamp.write_text(wanted)
    print_progress(f"venv    {VENV.name} ({watch})")


def _fingerprint(interpreter: str) -> str:
    # The real path is the same whether or not the environment is activated.
    digest = hashlib.sha256(os.path.realpath(interpreter).encode())
    for name in ("pyproject.toml", "requirements.lock"):
        digest.update((ROOT / name).read_bytes())
    return digest.hexdigest()


def choose_interpreter() -> str:
    """Choose this Python if it was requested (`make PYTHON=…`) or is an optimized build, else the system's.

    A pyenv build needs 1.4 times the CPU time of a distribution's.
    """
    if "PYTHON" in os.environ or "--enable-optimizations" in (sysconfig.get_config_var("CONFIG_ARGS") or ""):
        return sys.executable
    probe = [SYSTEM_PYTHON, "-c", f"import sys; sys.exit(sys.version_info < {MINIMUM_VERSION})"]
    if os.access(SYSTEM_PYTHON, os.X_OK) and subprocess.run(probe, check=False).returncode == 0:
        return SYSTEM_PYTHON
    return sys.executable


def find_uv() -> str:
    """Return the path of uv, installing it into the cache if necessary. It is five times as fast as pip."""
    if found := shutil.which("uv"):
        return found
    home = cache_directory() / "uv"
    with exclusive_lock("uv"):
        if not (home / "bin" / "uv").exists():
            run_logged("venv", [sys.executable, "-m", "venv", "--clear", str(home)], timeout=INSTALL_SECONDS)
            run_logged("venv", [str(home / "bin" / "pip"), "install", "uv"], timeout=INSTALL_SECONDS)
    return str(home / "bin" / "uv")


if __name__ == "__main__":
    main()
