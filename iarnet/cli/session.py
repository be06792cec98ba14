"""State shared by all commands: global options, settings and the API client."""

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import typer

from iarnet.cli.optional_imports import hide_module
from iarnet.cli.output import ConsoleOutput
from iarnet.config import locations
from iarnet.errors import InvalidInput, NodeUnreachable, Unauthorized
from iarnet.runtime.address_file import read_live_address

if TYPE_CHECKING:
    from iarnet.cli.client import ApiClient
    from iarnet.cli.contexts import Context, ContextFile
    from iarnet.config.settings import LoadedSettings, Settings
    from iarnet.config.sources import ConfigLayer

# Whoever sets one of these means a specific node, whichever context is current.
_NODE_VARIABLES = ("IARNET_TOKEN", "IARNET_DATA_DIR", "IARNET_CONFIG")
# With any other `IARNET_` variable, only the settings can tell where the local node's files are.
_PLAIN_VARIABLES = {
    f"IARNET_{name}" for name in ("SERVER", "TOKEN", "PROJECT", "CONTEXT", "CONTEXTS_FILE", "DATA_DIR")
}
IGNORED_CONFIG_NOTE = "./config.yaml is not used; select it with --config"
_NO_NODE_HINT = (
    "Start one with `iarnet up` or `iarnet node install USER@HOST`, or select one with `iarnet login SERVER`."
)


class _NodeFiles(NamedTuple):
    address: Path
    token: Path
    certificate: Path | None


@dataclass(frozen=True)
class CliSession:
    """Global options and environment of one CLI invocation."""

    output: ConsoleOutput
    environ: Mapping[str, str]
    cwd: Path
    config: Path | None = None
    data_dir: Path | None = None
    server: str | None = None
    token: str | None = field(default=None, repr=False)
    context: str | None = None
    project: str | None = None

    def load(
        self,
        flags: Mapping[str, Any] | None = None,
        *,
        config: "ConfigLayer | None" = None,
        defaults: "ConfigLayer | None" = None,
    ) -> "LoadedSettings":
        """Load the settings as `load_settings` does, never from the working directory. Raises `InvalidConfig`."""
        from iarnet.config.settings import load_settings, parse_config_file
        from iarnet.config.sources import read_config_text

        if config is None and not self.selected_config and (copy := self.confirmed_config):
            config = parse_config_file(self.cwd / locations.CONFIG_FILE_NAME, read_config_text(copy))
        overrides = {"data_dir": str(self.data_dir) if self.data_dir else None, **(flags or {})}
        return load_settings(self.selected_config or config, self.environ, overrides, defaults=defaults)

    @cached_property
    def settings(self) -> "Settings":
        """Settings for client commands."""
        return self.load().settings

    @property
    def selected_config(self) -> Path | None:
        """The file that `--config` or IARNET_CONFIG names."""
        if self.config or not (name := self.environ.get("IARNET_CONFIG")):
            return self.config
        # The image names an empty file, which must not hide that in the data directory unless a mount replaces it.
        return None if os.path.isfile(name) and not os.path.getsize(name) else Path(name)

    @property
    def confirmed_config(self) -> Path | None:
        """The user's copy of `./config.yaml`, if they have confirmed that file when starting a node."""
        copy = locations.get_confirmed_copy(self.environ, self.cwd)
        return copy if os.path.isfile(copy) and os.path.isfile(self.cwd / locations.CONFIG_FILE_NAME) else None

    @property
    def ignores_config_file(self) -> bool:
        """Whether the user may expect `./config.yaml` to apply, although it does not."""
        is_present = os.path.isfile(self.cwd / locations.CONFIG_FILE_NAME)
        is_selected = self.config or self.environ.get("IARNET_CONFIG") or self.confirmed_config
        return is_present and not is_selected and self.cwd != self.settings.data_dir

    @cached_property
    def client(self) -> "ApiClient":
        """API client. Raises `NodeUnreachable` if no address is known, or `Unauthorized` without a token."""
        project = self.environ.get("IARNET_PROJECT") if self.project is None else self.project
        if self.selected_context:
            return self._create_context_client(*self.selected_context, project)
        address = self._named_server or self.require_local_address()
        return replace(self.create_client(address), token=self._token(address), project=project or None)

    @cached_property
    def context_file(self) -> "ContextFile":
        """The user's file of contexts."""
        from iarnet.cli.contexts import ContextFile

        return ContextFile.find(self.environ)

    @cached_property
    def selected_context(self) -> "tuple[str, Context] | None":
        """The name and content of the stored context that applies; see *Selecting a node* in `docs/cli.md`."""
        name = self.context or (None if self.server else self.environ.get("IARNET_CONTEXT"))
        if name and self._named_server:
            hint = "A context has its own server. Pass only one of them."
            raise InvalidInput("Both a context and a server are selected.", where="--context", hint=hint)
        has_token = self.token or self.environ.get("IARNET_TOKEN")
        if server := self._named_server:
            if has_token or server == self.local_address:
                return None
        elif not name and (self.data_dir or self.config or any(map(self.environ.get, _NODE_VARIABLES))):
            return None
        if not name and not os.path.exists(locations.get_contexts_file(self.environ)):
            return None
        from iarnet.cli.contexts import LOCAL_CONTEXT

        stored = self.context_file.read()
        name = stored.find_by_server(server) if server else name or stored.current
        return (name, stored.get(name)) if name and name != LOCAL_CONTEXT else None

    @cached_property
    def local_address(self) -> str:
        """The URL of the node in the data directory, or "" if it is not running."""
        return self._read(self._node_files.address, read_live_address).rstrip("/")

    @property
    def remote_address(self) -> str:
        """The URL of the selected node, or "" if that is the one in the data directory."""
        address = self.selected_context[1].server if self.selected_context else self._named_server
        return "" if address.rstrip("/") == self.local_address else address

    def require_local_address(self) -> str:
        """Return the URL of the local node, or raise `NodeUnreachable`."""
        if not self.local_address:
            where = str(self._node_files.address)
            raise NodeUnreachable("No local node is running.", where=where, hint=_NO_NODE_HINT)
        return self.local_address

    def create_client(self, address: str, *, ca_file: Path | None = None) -> "ApiClient":
        """Return a client without a token. Without `ca_file`, it also trusts the local node's certificate."""
        # Imported lazily: httpx would add a tenth to the import time of a node, which needs no client.
        # If it finds Click, it also imports its own command line and Pygments.
        with hide_module("click"):
            from iarnet.cli.client import ApiClient

        ca_file = ca_file or self._node_files.certificate
        return ApiClient(address, "", ca_file, notify=partial(self.output.print_note, style="yellow"))

    def reconnect(self) -> "ApiClient":
        """Return a client for the same node. A local node may have another port after a restart."""
        from iarnet.cli.contexts import LOCAL_CONTEXT

        if self.selected_context or self._named_server:
            return self.client
        return replace(self, context=LOCAL_CONTEXT).client

    def warn_if_overridden(self, current: str) -> None:
        """Warn if the environment makes other commands ignore the current context."""
        from iarnet.cli.contexts import LOCAL_CONTEXT

        named = self.environ.get("IARNET_CONTEXT")
        variables = ("IARNET_CONTEXT", "IARNET_SERVER", *(() if current == LOCAL_CONTEXT else _NODE_VARIABLES))
        if named != current and (variable := next(filter(self.environ.get, variables), None)):
            warning = f"warning: {variable} overrides the current context. Unset it, or pass --context {current}."
            self.output.print_note(warning, style="yellow")

    @cached_property
    def _node_files(self) -> _NodeFiles:
        """The local node's files. The settings are slow to import, so they are loaded only if any is configured."""
        named = self.data_dir or self.environ.get("IARNET_DATA_DIR")
        data_dir = Path(named or locations.get_default_data_dir(self.environ))
        variables = {name for name in self.environ if name.startswith("IARNET_")}
        is_plain = not self.config and variables <= _PLAIN_VARIABLES and data_dir.is_absolute()
        if is_plain and not self.confirmed_config and not locations.find_config_file(data_dir):
            return _NodeFiles(data_dir / locations.ADDRESS_FILE_NAME, data_dir / locations.TOKEN_FILE_NAME, None)
        tls = self.settings.tls
        return _NodeFiles(
            self.settings.address_file, self.settings.token_file, tls.cert_file if tls.enabled else None
        )

    @property
    def _named_server(self) -> str:
        return (self.server or ("" if self.context else self.environ.get("IARNET_SERVER", ""))).rstrip("/")

    def _create_context_client(self, name: str, context: "Context", project: str | None) -> "ApiClient":
        anonymous, credential = self.create_client(context.server, ca_file=context.ca_file), context.credential
        client = replace(anonymous, project=context.project if project is None else project or None)
        if self.token:
            return replace(client, token=self.token)
        if credential is None:
            hint = f"Run `iarnet login --context {name}`, or `iarnet context use local` for the local node."
            raise Unauthorized(f"You are not signed in to the context {name}.", where=context.server, hint=hint)
        if not credential.refresh_token:
            return replace(client, token=credential.token)
        from iarnet.cli.session_tokens import SessionTokens

        return replace(client, session=SessionTokens(self.context_file, name, credential, anonymous))

    def _token(self, address: str) -> str:
        # IARNET_TOKEN belongs to IARNET_SERVER if that is set, so `--context local` must not send it.
        is_foreign = self.context and self.environ.get("IARNET_SERVER")
        if explicit := self.token or (None if is_foreign else self.environ.get("IARNET_TOKEN")):
            return explicit
        if address != self.local_address:
            # Never send the local node's token to a user-supplied address.
            hint = "Run `iarnet login SERVER`, pass --token or set IARNET_TOKEN."
            raise Unauthorized("No token is configured for this node.", where=address, hint=hint)
        file = self._node_files.token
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
