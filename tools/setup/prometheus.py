"""Prometheus and promtool for the tests, from Debian's package.

The package is unpacked into the cache, because installing it would start a service that listens on all interfaces.
"""

import shutil
import subprocess
import tempfile
from pathlib import Path

from packages import APT, APT_ENV, APT_SECONDS
from paths import Stopwatch, cache_directory, exclusive_lock, print_progress, run_logged


def ensure_prometheus() -> Path | None:
    """Return the directory with `prometheus` and `promtool`, unpacking them on first use; None without apt."""
    if found := shutil.which("promtool") and shutil.which("prometheus"):
        return Path(found).parent
    prefix = cache_directory() / "prometheus"
    with exclusive_lock("prometheus"):
        if not prefix.exists():
            if not shutil.which("apt-get"):
                return None
            _unpack(prefix)
    return prefix / "usr" / "bin"


def _unpack(prefix: Path) -> None:
    watch = Stopwatch()
    with tempfile.TemporaryDirectory(dir=prefix.parent) as directory:
        work, download = Path(directory), [*APT, "download", "prometheus"]
        if subprocess.run(download, cwd=work, capture_output=True, timeout=APT_SECONDS, check=False).returncode:
            run_logged("apt", [*APT, "update"], timeout=APT_SECONDS, env=APT_ENV)
            subprocess.run(download, cwd=work, stdout=subprocess.DEVNULL, timeout=APT_SECONDS, check=True)
        (package,) = work.glob("*.deb")
        run_logged("apt", ["dpkg-deb", "--extract", str(package), str(work / "root")], timeout=APT_SECONDS)
        (work / "root").rename(prefix)
    print_progress(f"apt     prometheus ({watch})")
