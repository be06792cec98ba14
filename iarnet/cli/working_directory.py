"""The use of `./config.yaml` by the commands that start a node. The file may be anyone's; see decision 0265."""

import json
import os
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import typer
import yaml

from iarnet.cli.session import CliSession
from iarnet.config.allow_list import is_allowed
from iarnet.config.locations import CONFIG_FILE_NAME, get_confirmed_copy
from iarnet.config.settings import LoadedSettings, is_secret_key, parse_config_file
from iarnet.config.sources import ConfigLayer, mask_secrets, read_config_text
from iarnet.errors import InvalidConfig

_MAX_UNTRUSTED_BYTES = 64 * 1024
_SELECTION_HINT = f"If you trust the file, pass --config {CONFIG_FILE_NAME}."


def load_node_settings(session: CliSession, flags: Mapping[str, Any], *, is_starting: bool) -> LoadedSettings:
    """Load the settings with which a node starts, and say on stderr what is taken from `./config.yaml`.

    Unless `is_starting`, nothing is asked or stored.

    Raises:
        InvalidConfig: A trusted source is invalid, or a confirmed file has changed and was not confirmed again.
    """
    file = session.cwd / CONFIG_FILE_NAME
    if session.selected_config or not os.path.isfile(file):
        loaded = session.load(flags)
        if is_starting and session.config and session.cwd / session.config == file:
            _save_confirmed_copy(session, read_config_text(file))
        return loaded
    if copy := session.confirmed_config:
        return _load_confirmed_file(session, flags, file, copy, may_ask=is_starting)
    return _load_untrusted_file(session, flags, file, may_ask=is_starting)


def locate_node_config(session: CliSession, data_dir: Path) -> Path:
    """Return the trusted configuration file of a node that this session starts. It may not exist yet."""
    unselected = (session.cwd if session.confirmed_config else data_dir) / CONFIG_FILE_NAME
    return (session.cwd / (session.selected_config or unselected)).absolute()


def _load_confirmed_file(
    session: CliSession, flags: Mapping[str, Any], file: Path, copy: Path, *, may_ask: bool
) -> LoadedSettings:
    """Fail instead of ignoring the file, because the node would start without its database or its restrictions."""
    text = read_config_text(file)
    layer = parse_config_file(file, text)
    loaded = session.load(flags, config=layer)
    if text != read_config_text(copy):
        if not (may_ask and _ask_for_confirmation(session, file, layer)):
            hint = f"{_SELECTION_HINT} If it no longer configures a node, delete {copy}."
            raise InvalidConfig("The file has changed since you confirmed it.", where=str(file), hint=hint)
        _save_confirmed_copy(session, text)
    session.output.print_note(f"Using {file}, which you have confirmed.")
    return loaded


def _load_untrusted_file(
    session: CliSession, flags: Mapping[str, Any], file: Path, *, may_ask: bool
) -> LoadedSettings:
    trusted = session.load(flags)
    if file.parent in (each.parent.resolve() for each in trusted.config_files):
        return trusted
    try:
        text = _read_untrusted_text(file)
        layer = parse_config_file(file, text)
        allowed = {
            key: entry
            for key, entry in layer.items()
            if is_allowed(key, entry.value) and trusted.origins[key].source != "file"
        }
        complete, limited = session.load(flags, config=layer), session.load(flags, defaults=allowed)
    except Exception as error:  # PyYAML also raises ValueError, RecursionError and others
        reason = f"{error.where}: {error.message} {error.hint}" if isinstance(error, InvalidConfig) else str(error)
        warning = f"warning: Ignoring {file}, which is not a valid IARNet configuration. {reason[:500]}"
        session.output.print_note(warning, style="yellow")
        return trusted
    withheld = [key for key in layer if key not in allowed]
    if withheld and may_ask and _ask_for_confirmation(session, file, layer):
        _save_confirmed_copy(session, text)
        return complete
    if allowed:
        session.output.print_note(f"Using {', '.join(allowed)} from {file}.")
    if withheld:
        warning = f"warning: Ignoring {', '.join(withheld)} in {file}. {_SELECTION_HINT}"
        session.output.print_note(warning, style="yellow")
    return limited


def _read_untrusted_text(file: Path) -> str:
    if (size := file.stat().st_size) > _MAX_UNTRUSTED_BYTES:
        raise InvalidConfig("The file is too large.", where=str(file), hint=_SELECTION_HINT)
    # A link into /proc has the size 0, and reading it may never end.
    text = read_config_text(file) if size else ""
    # Nested aliases expand exponentially.
    if any(isinstance(token, yaml.AliasToken) for token in yaml.scan(text)):
        raise InvalidConfig("The file uses YAML aliases.", where=str(file), hint=_SELECTION_HINT)
    return text


def _ask_for_confirmation(session: CliSession, file: Path, layer: ConfigLayer) -> bool:
    if session.output.json or not _is_interactive():
        return False
    session.output.print_note(f"{file} sets:")
    for key, entry in layer.items():
        value = "***" if is_secret_key(key) else mask_secrets(entry.value)
        session.output.print_note(f"  {key}: {json.dumps(value, default=str)}")
    question = "A configuration can run programs as your user and expose this machine. Do you trust this file?"
    return typer.confirm(question, err=True)


def _is_interactive() -> bool:
    """Return whether this is a terminal's foreground job. A background job that reads from it is stopped."""
    try:
        return sys.stderr.isatty() and os.tcgetpgrp(0) == os.getpgrp()
    except OSError:
        return False


def _save_confirmed_copy(session: CliSession, text: str) -> None:
    copy = get_confirmed_copy(session.environ, session.cwd)
    try:
        copy.parent.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        copy.parent.mkdir(mode=0o700, exist_ok=True)
        with tempfile.NamedTemporaryFile(dir=copy.parent, delete=False) as draft:
            draft.write(text.encode())
        Path(draft.name).replace(copy)
    except OSError as error:
        warning = f"warning: Cannot write {copy}: {error.strerror}. Pass --config to other commands too."
        session.output.print_note(warning, style="yellow")
