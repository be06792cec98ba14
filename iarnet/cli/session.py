"""State shared by all commands: global options, settings and the API client."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

import typer

from iarnet.cli.output import ConsoleOutput
from iarnet.config.settings import LoadedSettings, Settings, load_settings
from iarnet.errors import InvalidConfig, NodeUnreachable, Unauthorized
from iarnet.runtime.address_file import read_live_address

if TYPE_CHECKING:
    from iarnet.cli.client import ApiClient

_NO_NODE_HINT = "Start one with `iarnet up`, or select one with --server and --token."


@dataclass(frozen=True)
class CliSession:
    """Global options and environment of one CLI invocation."""

    output: ConsoleOutput
    environ: Mapping[str, str]
    cwd: Path
    config: Path | None = None
    data_dir: Path | None = None
    server: str | None = None
    token: str | None = None

    def load(self, flags: Mapping[str, Any] | None = None) -> LoadedSettings:
        """Load and validate all settings. Raises `InvalidConfig`."""
        config = self.config or (Path(text) if (text := self.environ.get("IARNET_CONFIG")) else None)
        overrides = {"data_dir": str(self.data_dir) if self.data_dir else None}
        return load_settings(config, self.environ, overrides | dict(flags or {}), cwd=self.cwd)

    @cached_property
    def settings(self) -> Settings:
        """Settings for client commands. An unrelated `config.yaml` in the working directory is ignored."""
        try:
            return self.load().settings
        except InvalidConfig:
            if self.config or self.environ.get("IARNET_CONFIG"):
                raise
            flags = {"data_dir": str(self.data_dir) if self.data_dir else None}
            return load_settings(None, self.environ, flags, cwd=self.cwd / "nowhere").settings

    @cached_property
    def client(self) -> "ApiClient":
        """API client. Raises `NodeUnreachable` if no address is known, or `Unauthorized` without a token."""
        # Imported lazily: httpx would add a tenth to the import time of a node, which needs no client.
        from iarnet.cli.client import ApiClient

        explicit = self.server or self.environ.get("IARNET_SERVER")
        local_address = self._read(self.settings.address_file, read_live_address)
        address = (explicit or local_address).rstrip("/")
        if not address:
            raise NodeUnreachable(
                "No local node is running.", where=str(self.settings.address_file), hint=_NO_NODE_HINT
            )
        ca_file = self.settings.tls.cert_file if self.settings.tls.enabled else None
        return ApiClient(address, self._token(address, local_address.rstrip("/")), ca_file)

    def _token(self, address: str, local_address: str) -> str:
        if explicit := self.token or self.environ.get("IARNET_TOKEN"):
            return explicit
        if address != local_address:
            # Never send the local node's token to a user-supplied address.
            hint = "Pass --token or set IARNET_TOKEN."
            raise Unauthorized("No token is configured for this node.", where=address, hint=hint)
        file = self.settings.token_file
        if file.exists() and file.stat().st_mode & 0o077:
            hint = f"If the file is yours, run `chmod 600 {file}`."
            raise Unauthorized("The token file is readable by other users.", where=str(file), hint=hint)
        return self._read(file)

    def _read(self, file: Path, read: Callable[[Path], str] = Path.read_text) -> str:
        try:
            return read(file).strip()
        except FileNotFoundError:
            return ""
        except OSError as error:
            hint = "Run as the user that started the node, or pass --server and --token."
            raise Unauthorized(
                f"Cannot read the node's {file.name} file: {error.strerror}.", where=str(file), hint=hint
            ) from error


def get_session(ctx: typer.Context) -> CliSession:
    """Return the session that the root command created."""
    found = ctx.find_root().obj
    assert isinstance(found, CliSession)
    return found
