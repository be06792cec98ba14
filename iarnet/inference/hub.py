"""A client of the Hugging Face Hub's HTTP API (https://huggingface.co/docs/hub/api).

The client library is not used, because it downloads only into a directory of this machine (decision 0330).
"""

import asyncio
import re
import ssl
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing, asynccontextmanager
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

import httpx

from iarnet.errors import (
    AccessDenied,
    IarnetError,
    InvalidInput,
    PrerequisiteMissing,
    RefNotFound,
    RepositoryNotFound,
    SourceError,
)
from iarnet.models.model_serving import HubSource, ModelFile, ModelWeights
from iarnet.models.model_weights import HEADER_BYTES, find_shape_file, parse_shape, select_files
from iarnet.secrets.base import SecretStore
from iarnet.secrets.credentials import read_workload_secret

_REFERENCE = re.compile(
    r"(?:(?:https://)?(?:huggingface|hf)\.co/)?(?P<repository>\w[\w.-]{0,95}/\w[\w.-]{0,95})"
    r"(?::(?P<variant>[\w.+/-]+))?(?:@(?P<revision>\w[\w./-]*))?",
    re.ASCII,
)
_MAX_PAGES = 20
_CHUNK_BYTES = 512 << 10
_TOKEN_HINT = "store an access token with `iarnet env secrets set NAME`, and pass --token-secret NAME"


@dataclass(frozen=True)
class HubClient:
    """The hub at `endpoint`. Tokens are sent only to that origin. `timeout_s` limits each silence."""

    secrets: SecretStore
    endpoint: str = "https://huggingface.co"
    timeout_s: float = 60.0
    is_offline: bool = False

    async def resolve(
        self, reference: str, *, token_secret: str = "", with_code: bool = False
    ) -> tuple[HubSource, ModelWeights]:
        """Return the commit and the files of `ORG/NAME[:FILE or :QUANTIZATION][@REVISION]`. No weights are read.

        Raises:
            InvalidInput: The reference is malformed, or the repository has no usable weights.
            RepositoryNotFound: The repository does not exist, or is private.
            RefNotFound: The revision does not exist.
            AccessDenied: The repository is gated.
            SourceError: The hub is unreachable.
        """
        if not (found := _REFERENCE.fullmatch(reference)):
            hint = "Use ORG/NAME[:QUANTIZATION][@REVISION], or the path of an existing directory or GGUF file."
            raise InvalidInput(f"{reference[:200]!r} is not a model on Hugging Face.", where="source", hint=hint)
        repository, revision = found["repository"], quote(found["revision"] or "main", safe="")
        api = f"{self.endpoint}/api/models/{repository}"
        try:
            async with self._open(f"{api}/revision/{revision}", repository, token_secret) as response:
                await response.aread()
            source = HubSource(repository=repository, commit=response.json()["sha"], token_secret=token_secret)
            entries = await self._list_files(f"{api}/tree/{source.commit}?recursive=true", source)
            paths = select_files(entries, repository, variant=found["variant"] or "", with_code=with_code)
            # Before the checksums are read, because a gated repository hides them.
            shape = parse_shape(paths, await self._read_header(source, find_shape_file(paths)), repository)
            return source, ModelWeights(files=tuple(_parse_file(entries[path]) for path in paths), shape=shape)
        except (ValueError, LookupError, TypeError):
            message, hint = f"{self.endpoint} sent a malformed description of {repository}.", "Check HF_ENDPOINT."
            raise SourceError(message, where=repository, hint=hint) from None

    async def read_file(self, source: HubSource, path: str, offset: int) -> AsyncGenerator[bytes, None]:
        """Stream a file from a byte offset. Raises like `resolve`."""
        url = f"{self.endpoint}/{source.repository}/resolve/{source.commit}/{quote(path)}"
        headers = {"Accept-Encoding": "identity"} | ({"Range": f"bytes={offset}-"} if offset else {})
        async with self._open(url, source.repository, source.token_secret, headers) as response:
            skipped = 0 if response.status_code == httpx.codes.PARTIAL_CONTENT else offset
            async for chunk in response.aiter_bytes(_CHUNK_BYTES):
                if rest := chunk[skipped:]:
                    yield rest
                skipped = max(0, skipped - len(chunk))

    async def _list_files(self, url: str, source: HubSource) -> dict[str, Any]:
        entries: dict[str, Any] = {}
        for _ in range(_MAX_PAGES):
            async with self._open(url, source.repository, source.token_secret) as response:
                await response.aread()
            entries |= {each["path"]: each for each in response.json() if each["type"] == "file"}
            if "next" not in response.links:
                return entries
            # A mirror passes on the links of the hub itself.
            url = str(response.request.url.copy_with(query=httpx.URL(response.links["next"]["url"]).query))
        hint = "Download the model, and serve its directory."
        raise InvalidInput(f"{source.repository} has too many files.", where=source.repository, hint=hint)

    async def _read_header(self, source: HubSource, path: str) -> bytes:
        header = b""
        async with aclosing(self.read_file(source, path, 0)) as chunks:
            async for chunk in chunks:
                if len(header := header + chunk) >= HEADER_BYTES:
                    break
        return header

    @asynccontextmanager
    async def _open(
        self, url: str, repository: str, token_secret: str, headers: dict[str, str] | None = None
    ) -> AsyncIterator[httpx.Response]:
        if self.is_offline:
            hint = "Serve a directory, or turn off `hub.offline` (HF_HUB_OFFLINE)."
            raise PrerequisiteMissing("This node may not contact the hub.", where="hub.offline", hint=hint)
        headers = dict(headers or {})
        if token_secret and url.startswith(f"{self.endpoint}/"):
            token = (await read_workload_secret(self.secrets, token_secret)).strip()
            if not re.fullmatch(r"[!-~]+", token):
                raise InvalidInput("The secret is not a token.", where="token_secret", hint=f"First {_TOKEN_HINT}.")
            headers["Authorization"] = f"Bearer {token}"
        trust = await asyncio.to_thread(ssl.create_default_context)
        try:
            async with (
                httpx.AsyncClient(timeout=self.timeout_s, verify=trust, follow_redirects=True) as client,
                client.stream("GET", url, headers=headers) as response,
            ):
                if not response.is_success:
                    raise self._explain_refusal(response, repository)
                yield response
        except (httpx.HTTPError, httpx.InvalidURL) as error:
            raise SourceError(
                f"The connection to {self.endpoint} failed: {str(error)[:200] or type(error).__name__}",
                where=repository,
                hint="Check the node's network, set HF_ENDPOINT for it to a mirror, or serve a directory.",
            ) from error

    def _explain_refusal(self, response: httpx.Response, repository: str) -> IarnetError:
        code, status = response.headers.get("X-Error-Code"), response.status_code
        if code == "GatedRepo":
            hint = f"Accept its terms at {self.endpoint}/{repository}, {_TOKEN_HINT}."
            return AccessDenied(f"The model {repository} is gated.", where=repository, hint=hint)
        if code == "RevisionNotFound":
            hint = "Check the branch, tag or commit after `@`."
            return RefNotFound(f"The model {repository} has no such revision.", where=repository, hint=hint)
        # Without a token, the hub responds alike for a private repository and for none.
        if status in (httpx.codes.UNAUTHORIZED, httpx.codes.FORBIDDEN, httpx.codes.NOT_FOUND):
            message = f"The model {repository} does not exist at {self.endpoint}, or is private (HTTP {status})."
            hint = f"Check the name. For a private model, {_TOKEN_HINT}."
            return RepositoryNotFound(message, where=repository, hint=hint)
        return SourceError(
            f"{self.endpoint} responded with HTTP {status}.", where=repository, hint="Try again later."
        )


def _parse_file(entry: dict[str, Any]) -> ModelFile:
    return ModelFile(path=entry["path"], size_bytes=entry["size"], checksum=(entry.get("lfs") or entry)["oid"])
