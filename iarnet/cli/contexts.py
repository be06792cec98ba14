"""The CLI's contexts: named nodes, each with a credential and a project, in one private file."""

import os
import re
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from pydantic import BaseModel, Field, ValidationError

from iarnet.config.locations import get_contexts_file
from iarnet.errors import Conflict, InvalidConfig, InvalidInput, NotFound

LOCAL_CONTEXT = "local"
"""The built-in context: the node in the data directory, with its token."""

_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._:@-]{0,99}")
# Longer than a refresh can take, including the waits for a rate limit.
_LOCK_TIMEOUT_S = 300.0


class StoredCredential(BaseModel):
    """An API token, or the tokens of a session. `refresh_at` is when to renew `token`, in Unix seconds."""

    username: str
    token: str = Field(repr=False)
    refresh_token: str = Field("", repr=False)
    refresh_at: float = 0.0


class Context(BaseModel):
    """A node's URL, and what to use with it. The credential is sent nowhere else."""

    server: str
    project: str | None = None
    ca_file: Path | None = None
    credential: StoredCredential | None = None


class Contexts(BaseModel):
    """The content of the file. `servers` has the SSH destinations of installed nodes, by node ID."""

    current: str = LOCAL_CONTEXT
    contexts: dict[str, Context] = {}
    servers: dict[str, str] = {}

    def get(self, name: str) -> Context:
        """Return a stored context, or raise `NotFound`."""
        if name not in self.contexts:
            hint = "List contexts with `iarnet context ls`, or create one with `iarnet login SERVER`."
            raise NotFound(f"Context {name!r} not found.", where=name, hint=hint)
        return self.contexts[name]

    def find_by_server(self, server: str) -> str | None:
        """Return the name of a server's context: the current one, or else the only one."""
        names = [name for name, context in self.contexts.items() if context.server == server.rstrip("/")]
        return self.current if self.current in names else names[0] if len(names) == 1 else None


@dataclass(frozen=True)
class ContextFile:
    """The file of contexts. Its methods raise `InvalidConfig` if it is damaged, unprotected or inaccessible."""

    path: Path

    @classmethod
    def find(cls, environ: Mapping[str, str]) -> "ContextFile":
        """Return IARNET_CONTEXTS_FILE, or the file in the user's configuration directory."""
        return cls(get_contexts_file(environ))

    def read(self) -> Contexts:
        """Return the contexts. There are none without a file."""
        where = str(self.path)
        if not os.path.exists(self.path):
            return Contexts()
        try:
            if os.name == "posix" and self.path.stat().st_mode & 0o077:
                hint = f"If the file is yours, run `chmod 600 {self.path}`."
                raise InvalidConfig("The contexts file is accessible to other users.", where=where, hint=hint)
            return Contexts.model_validate_json(self.path.read_bytes())
        except OSError as error:
            raise self._access_error(error) from error
        except ValidationError:
            # The cause would quote the tokens.
            hint = "Delete it, and run `iarnet login` again."
            raise InvalidConfig("The contexts file is damaged.", where=where, hint=hint) from None

    @contextmanager
    def edit(self) -> Iterator[Contexts]:
        """Yield the contexts under a lock, and store them atomically unless the block raises."""
        with self._lock():
            contexts = self.read()
            before = contexts.model_dump_json(indent=2)
            yield contexts
            if (after := contexts.model_dump_json(indent=2)) != before:
                self._write(after)

    @contextmanager
    def _lock(self) -> Iterator[None]:
        from filelock import FileLock, Timeout

        # A separate file, because the one with the contexts is replaced.
        lock = FileLock(f"{self.path}.lock", timeout=_LOCK_TIMEOUT_S, mode=0o600)
        try:
            self.path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            held = lock.acquire()
        except Timeout:
            hint = "Resume or end the other `iarnet` command."
            raise Conflict("Another command has locked the contexts file.", where=str(self.path), hint=hint) from None
        except OSError as error:
            raise self._access_error(error) from error
        with held:
            yield

    def _write(self, text: str) -> None:
        try:
            descriptor, temporary = tempfile.mkstemp(dir=self.path.parent, prefix=".contexts-")  # mode 0600
            try:
                with open(descriptor, "w", encoding="utf-8") as file:
                    file.write(text + "\n")
                    file.flush()
                    os.fsync(descriptor)
                os.replace(temporary, self.path)
            finally:
                Path(temporary).unlink(missing_ok=True)
        except OSError as error:
            raise self._access_error(error) from error

    def _access_error(self, error: OSError) -> InvalidConfig:
        hint = "Check its permissions, or set IARNET_CONTEXTS_FILE to another path."
        return InvalidConfig(f"Cannot use the contexts file: {error.strerror}.", where=str(self.path), hint=hint)


def validate_context_name(name: str) -> str:
    """Return a name under which a context can be stored, or raise `InvalidInput`."""
    if name == LOCAL_CONTEXT:
        hint = "It always stands for the node in the data directory. Choose another name."
        raise InvalidInput(f"The context {name!r} is built in.", where=name, hint=hint)
    if not _NAME.fullmatch(name):
        hint = "Use up to 100 letters, digits and the characters . _ : @ -, such as `lab`."
        raise InvalidInput("The name of the context is invalid.", where="context", hint=hint)
    return name


def normalize_server_url(text: str) -> str:
    """Return a node's URL without a trailing slash. The scheme defaults to HTTPS. Raises `InvalidInput`."""
    url = (text if "://" in text else f"https://{text}").rstrip("/")
    try:
        parts = urlsplit(url)
        is_valid = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0
    except ValueError:
        is_valid = False
    if not is_valid or re.search(r"[@?#\s]", url):
        # The value is not repeated, because a URL may contain a password.
        raise InvalidInput("Invalid server URL.", where="SERVER", hint="Use the form https://host:8083.")
    return url
