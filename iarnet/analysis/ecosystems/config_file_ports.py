"""Lookup of the listening port in application config files (Viper, Beego, Revel, Rust's `config` crate)."""

import re

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import join_path, line_number_at
from iarnet.analysis.ecosystems.scan_results import SocketListener

_MAX_CONFIG_CHARS = 100_000
_FRAMEWORK_CONFIG = "conf/app.conf"
_CONFIG_FILES = (
    _FRAMEWORK_CONFIG,
    *(
        f"{prefix}{name}.{suffix}"
        for prefix in ("", "config/", "configs/", "configuration/", "settings/")
        for name in ("config", "default", "base", "settings", "application")
        for suffix in ("yaml", "yml", "toml")
    ),
    ".env",
)
_SECTIONS = "server|application|app|http|web|api"
_PORT = re.compile(
    r"^(?i:httpport|(?:http|server|app)\.port)[ \t]{0,9}=[ \t]{0,9}(?:[\w.]{0,60}:)?(\d{2,5})\b"
    rf"|^(?:{_SECTIONS}):[ \t]{{0,9}}\n(?:[ \t]{{1,40}}[^\n]{{0,200}}\n){{0,6}}?[ \t]{{1,40}}(?:port|addr|host):"
    r"[ \t]{0,9}[\"']?(?:[\w.]{0,60}:)?(\d{2,5})\b"
    rf"|^\[(?:{_SECTIONS})\][ \t]{{0,9}}\n(?:[^\[\n]{{0,200}}\n){{0,6}}?port[ \t]{{0,9}}=[ \t]{{0,9}}(\d{{2,5}})\b",
    re.MULTILINE,
)


def find_listener_in_config_files(files: RepoFiles, root: str, *, opens_port: bool) -> SocketListener | None:
    """Return a listener for the port in the first conventional config file that sets one.

    Args:
        files: The repository.
        root: The service's directory.
        opens_port: The code is known to open a port. Otherwise only Beego's and Revel's `conf/app.conf` is read.
    """
    for name in _CONFIG_FILES if opens_port else (_FRAMEWORK_CONFIG,):
        path = join_path(root, name)
        found = _PORT.search((files.text(path) or "")[:_MAX_CONFIG_CHARS])
        port = int(next(group for group in found.groups() if group)) if found else 0
        if found and 0 < port < 65536:
            return SocketListener(path, line_number_at(found.string, found.end()), port)
    return None
