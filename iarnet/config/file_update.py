"""Changes keys in a configuration file."""

import json
import os
import stat
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import yaml

from iarnet.config.settings import parse_config_file
from iarnet.config.sources import ConfigOrigin, ConfigValue, nest_config_layer
from iarnet.errors import InvalidConfig


def set_config_keys(file: Path, text: str, values: Mapping[str, Any]) -> str:
    """Return the text of `file` with these values, by dotted key. Comments are kept if all keys are new."""
    appended = "".join(f"{key}: {json.dumps(value, ensure_ascii=False)}\n" for key, value in values.items())
    appended = f"{text.rstrip()}\n{appended}".lstrip("\n")
    with suppress(InvalidConfig):  # a key is repeated, or the file is in flow style
        parse_config_file(file, appended)
        return appended
    layer = parse_config_file(file, text) | {key: ConfigValue(value, ConfigOrigin()) for key, value in values.items()}
    return yaml.safe_dump(nest_config_layer(layer), sort_keys=False)


def replace_config_file(file: Path, text: str, *, is_private: bool) -> None:
    """Replace or create a file atomically. Unless `is_private`, it keeps its mode. Raises `OSError`."""
    file = file.resolve()
    mode = stat.S_IMODE(file.stat().st_mode) if file.exists() and not is_private else 0o600
    draft = file.with_name(f"{file.name}.new")
    try:
        draft.unlink(missing_ok=True)
        with os.fdopen(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w", encoding="utf-8") as target:
            target.write(text)
            target.flush()
            os.fchmod(target.fileno(), mode)
            os.fsync(target.fileno())
        draft.replace(file)
    finally:
        draft.unlink(missing_ok=True)
    directory = os.open(file.parent, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)
