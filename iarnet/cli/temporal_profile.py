"""Profiles in the Temporal CLI's configuration file (https://docs.temporal.io/develop/environment-configuration).

The file is written directly, because `temporal config set` would show the key in the process list.
"""

# Untyped data: this module reads the Temporal CLI's configuration file.

import json
import os
import sys
import tempfile
import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from iarnet.errors import AlreadyExists, InvalidConfig
from iarnet.models.access import TEMPORAL_KEY_PREFIX

_FILE_HINT = "Correct the file, or set TEMPORAL_CONFIG_FILE to another one."


def find_config_file(environ: Mapping[str, str]) -> Path:
    """Return the file from which the Temporal CLI reads its profiles."""
    if explicit := environ.get("TEMPORAL_CONFIG_FILE"):
        return Path(explicit)
    home = Path(environ.get("HOME") or Path.home())
    default = home / "Library" / "Application Support"
    directory = default if sys.platform == "darwin" else Path(environ.get("XDG_CONFIG_HOME") or home / ".config")
    return directory / "temporalio" / "temporal.toml"


def write_profile(file: Path, name: str, settings: Mapping[str, Any]) -> None:
    """Create or update a profile, and make the file private. Other settings are kept; comments are not.

    Raises:
        AlreadyExists: The profile exists and belongs to something other than an IARNet node.
        InvalidConfig: The file cannot be read, parsed or written.
    """
    try:
        config = tomllib.loads(file.read_text()) if file.exists() else {}
        profile = config.setdefault("profile", {}).setdefault(name, {})
        if profile and not profile.get("api_key", "").startswith(TEMPORAL_KEY_PREFIX):
            raise AlreadyExists(
                f"The Temporal CLI already has a profile {name!r} that is not for IARNet.",
                where=str(file),
                hint="Choose another name, as in `iarnet node temporal setup --profile iarnet`.",
            )
        profile.update(settings)
        _write_private_file(file.resolve(), _format_table(config, ()).lstrip())
    except (OSError, ValueError, TypeError, AttributeError) as error:
        raise InvalidConfig(
            f"Cannot update the Temporal CLI's profiles: {error}.", where=str(file), hint=_FILE_HINT
        ) from error


def _format_table(table: Mapping[str, Any], path: tuple[str, ...]) -> str:
    """Format nested tables as TOML, in which JSON's strings, numbers and booleans are valid."""
    header = f"\n[{'.'.join(map(_format_value, path))}]\n" if path else ""
    tables = {key: value for key, value in table.items() if isinstance(value, dict)}
    values = [f"{_format_value(key)} = {_format_value(value)}\n" for key, value in table.items() if key not in tables]
    return "".join([header, *values, *(_format_table(value, (*path, key)) for key, value in tables.items())])


def _format_value(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False)


def _write_private_file(file: Path, text: str) -> None:
    file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    handle, draft = tempfile.mkstemp(dir=file.parent)
    with os.fdopen(handle, "w") as output:
        output.write(text)
    Path(draft).replace(file)
