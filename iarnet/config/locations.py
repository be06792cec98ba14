"""Default locations of the files of a node and of the CLI. This module must not import Pydantic (decision 0206)."""

import os
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path

ADDRESS_FILE_NAME, TOKEN_FILE_NAME = "address", "token"
CERTIFICATE_FILE_NAME, KEY_FILE_NAME = "self-signed.crt", "self-signed.key"
CONFIG_FILE_NAME = "config.yaml"


def get_default_data_dir(environ: Mapping[str, str]) -> Path:
    """Return the data directory that applies unless one is configured."""
    base = environ.get("XDG_DATA_HOME") or Path(environ.get("HOME") or Path.home()) / ".local" / "share"
    return Path(base) / "iarnet"


def find_config_file(data_dir: Path) -> Path | None:
    """Return the configuration file that applies unless one is selected, or None."""
    return file if (file := data_dir / CONFIG_FILE_NAME).is_file() else None


def get_confirmed_copy(environ: Mapping[str, str], directory: Path) -> Path:
    """Return where the user's copy of a directory's `config.yaml` is kept once they have confirmed that file."""
    name = sha256(os.fsencode(directory)).hexdigest()[:32]
    return get_contexts_file(environ).parent / "confirmed" / f"{name}.yaml"


def get_contexts_file(environ: Mapping[str, str]) -> Path:
    """Return IARNET_CONTEXTS_FILE, or the file in the user's configuration directory."""
    if explicit := environ.get("IARNET_CONTEXTS_FILE"):
        return Path(explicit)
    directory = environ.get("XDG_CONFIG_HOME") or Path(environ.get("HOME") or os.path.expanduser("~"), ".config")
    return Path(directory, "iarnet", "contexts.json")
