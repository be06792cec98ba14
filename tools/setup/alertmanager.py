"""Alertmanager for the tests, from Debian's package.

The package must be installed, because the program reads its templates from /usr/share. Its service, which would
listen on all interfaces, is turned off.
"""

import os
import shutil
from pathlib import Path

from packages import require_programs
from paths import run_logged

_NAME = "prometheus-alertmanager"
_TIMEOUT_S = 60


def ensure_alertmanager() -> str:
    """Return the path of the program, or exit and name its package. An existing installation is left as it is."""
    if found := shutil.which(_NAME):
        return found
    has_systemd = Path("/run/systemd/system").is_dir()
    if has_systemd and os.geteuid() == 0 and shutil.which("apt-get"):
        run_logged("apt", ["systemctl", "mask", _NAME], timeout=_TIMEOUT_S)
    require_programs({_NAME: _NAME})
    if not has_systemd:
        run_logged("apt", ["/usr/sbin/update-rc.d", _NAME, "disable"], timeout=_TIMEOUT_S)
        run_logged("apt", ["/usr/sbin/invoke-rc.d", _NAME, "stop"], timeout=_TIMEOUT_S)
    return shutil.which(_NAME) or _NAME
