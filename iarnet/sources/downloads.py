"""Downloads of the files and Git repositories that a Dockerfile adds by URL."""

import asyncio
import hashlib
import posixpath
import ssl
import tarfile
import tempfile
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import IO

import httpx

from iarnet.errors import IarnetError, InvalidInput, InvalidUrl, RepositoryNotFound, SourceError, SourceTooLarge
from iarnet.models.source import GitSource
from iarnet.runtime.pinned_requests import stream_pinned
from iarnet.runtime.ssrf_guard import (
    NO_PRIVATE_HOSTS,
    HostAllowlist,
    require_allowed_addresses,
    resolve_host_addresses,
)
from iarnet.sources.base import RemoteSource, SourceStore

_MAX_REDIRECTS = 10
_CONNECT_TIMEOUT_S = 15.0
_DIGEST_LENGTHS = {"sha256": 64, "sha384": 96, "sha512": 128}
_REPOSITORY_NAME = "download"


@dataclass(frozen=True)
class SourceDownloader:
    """A `Downloader` that reaches only public and allowed hosts, and sends no stored credentials.

    Attributes:
        create_store: Creates a Git source store in a directory. The store must apply the same `allowlist`.
        allowlist: The private hosts that may be reached.
        allow_http: Whether plain HTTP is allowed without a checksum.
        max_bytes: Limit on the total size of the sources of one call.
        timeout_s: Timeout of one file's download.
        ca_bundle: CA certificates for HTTPS, instead of the system's.
        proxy: HTTP proxy. It resolves hostnames, so it also decides which hosts they may resolve to.
        max_bytes_setting: The setting that an error names for `max_bytes`.
        timeout_setting: The setting that an error names for `timeout_s`.
    """

    create_store: Callable[[Path], SourceStore]
    allowlist: HostAllowlist = NO_PRIVATE_HOSTS
    allow_http: bool = False
    max_bytes: int = 1 << 30
    timeout_s: float = 300.0
    ca_bundle: Path | None = None
    proxy: str | None = None
    max_bytes_setting: str = "git.max_bytes"
    timeout_setting: str = "git.timeout_s"

    async def download(self, sources: Sequence[RemoteSource], target: IO[bytes], *, mtime: float) -> None:
        """Write a tar archive with source number N in directory `N`. See `Downloader`."""
        with tarfile.open(fileobj=target, mode="w", format=tarfile.GNU_FORMAT) as archive:
            for index, source in enumerate(sources):
                directory = tarfile.TarInfo(str(index))
                directory.type, directory.mode, directory.mtime = tarfile.DIRTYPE, 0o755, mtime
                archive.addfile(directory)
                try:
                    add = self._add_repository if source.is_git else self._add_file
                    await add(source, archive, directory)
                except IarnetError as error:
                    message = f"ADD {source.label}: {error.message}"
                    raise type(error)(message, where=error.where, hint=error.hint) from error

    async def download_file(self, url: str, target: IO[bytes]) -> None:
        """Write one file, whose checksum the caller must verify. See `Downloader`."""
        await self._fetch_with_timeout(self._parse_url(url, has_checksum=True), target, 0, has_checksum=True)

    async def _add_repository(self, source: RemoteSource, archive: tarfile.TarFile, into: tarfile.TarInfo) -> None:
        url, _, fragment = source.url.partition("#")
        ref, _, subdir = fragment.partition(":")
        self._parse_url(url, has_checksum=False)
        git = GitSource(url=url[:2048], ref=ref[:255])
        with tempfile.TemporaryDirectory() as directory, tempfile.TemporaryFile() as tree:
            store = self.create_store(Path(directory))
            commit = await store.resolve(git)
            if not commit.startswith(source.checksum):
                raise _checksum_error(commit)
            snapshot = await store.fetch(_REPOSITORY_NAME, git, commit)
            async for chunk in store.archive(_REPOSITORY_NAME, snapshot.tree, subdir.strip("/") or "."):
                await self._write(tree, chunk, archive.offset)
            await asyncio.to_thread(_copy_members, tree, archive, into)

    async def _add_file(self, source: RemoteSource, archive: tarfile.TarFile, into: tarfile.TarInfo) -> None:
        algorithm, _, expected = source.checksum.partition(":")
        if source.checksum and _DIGEST_LENGTHS.get(algorithm) != len(expected):
            raise InvalidInput("The checksum is malformed.", hint="Use --checksum=sha256:DIGEST.")
        url = self._parse_url(source.url, has_checksum=bool(expected))
        name = posixpath.basename(url.path.rstrip("/")).replace("\0", "")
        info = tarfile.TarInfo(f"{into.name}/{name if name.strip('.') else '__unnamed__'}")
        with tempfile.TemporaryFile() as file:
            headers = await self._fetch_with_timeout(url, file, archive.offset, has_checksum=bool(expected))
            # The mode and the modification time are those that Docker gives a download.
            info.size, info.mode, info.mtime = file.tell(), 0o600, into.mtime
            with suppress(ValueError):
                info.mtime = parsedate_to_datetime(headers.get("Last-Modified", "")).timestamp()
            if expected:
                file.seek(0)
                actual = (await asyncio.to_thread(hashlib.file_digest, file, algorithm)).hexdigest()
                if actual != expected:
                    raise _checksum_error(f"{algorithm}:{actual}")
            file.seek(0)
            await asyncio.to_thread(archive.addfile, info, file)

    async def _fetch_with_timeout(
        self, url: httpx.URL, file: IO[bytes], used_bytes: int, *, has_checksum: bool
    ) -> httpx.Headers:
        """Write the body to `file` and return the headers. Each redirect is checked like the first URL."""
        try:
            async with asyncio.timeout(self.timeout_s):
                for _ in range(_MAX_REDIRECTS + 1):
                    response = await self._get(url, file, used_bytes)
                    if not response.has_redirect_location:
                        return _require_success(response).headers
                    url = self._parse_url(response.headers["Location"], has_checksum=has_checksum, base=url)
        except TimeoutError:
            hint = f"Check the network, or raise {self.timeout_setting}."
            raise SourceError(f"The download timed out after {self.timeout_s:g} s.", hint=hint) from None
        except httpx.HTTPError as error:
            hint = "Check the URL, git.proxy and git.ca_bundle."
            raise SourceError(f"The download failed: {error or type(error).__name__}", hint=hint) from error
        raise InvalidUrl(f"The server redirects more than {_MAX_REDIRECTS} times.", hint="Use the final URL.")

    async def _get(self, url: httpx.URL, file: IO[bytes], used_bytes: int) -> httpx.Response:
        addresses = await self._resolve(url)
        trust = await asyncio.to_thread(ssl.create_default_context, cafile=self.ca_bundle)
        timeout = httpx.Timeout(None, connect=_CONNECT_TIMEOUT_S)
        headers = {"Accept-Encoding": "identity"}
        async with (
            httpx.AsyncClient(verify=trust, proxy=self.proxy, timeout=timeout, trust_env=False) as client,
            stream_pinned(client, client.build_request("GET", url, headers=headers), addresses) as response,
        ):
            if response.is_success:
                async for chunk in response.aiter_raw():
                    await self._write(file, chunk, used_bytes)
            return response

    async def _resolve(self, url: httpx.URL) -> tuple[str, ...]:
        host, port = url.raw_host.decode(), url.port or (443 if url.scheme == "https" else 80)
        is_allowed, hint = self.allowlist.allows(host, port), self.allowlist.hint(host, port)
        if not self.proxy:
            return await resolve_host_addresses(host, port, allow_private=is_allowed, hint=hint)
        # The proxy resolves and vets hostnames. IP literals are still checked here.
        with suppress(ValueError):
            require_allowed_addresses(host, (host,), allow_private=is_allowed, hint=hint)
        return ()

    def _parse_url(self, text: str, *, has_checksum: bool, base: httpx.URL | None = None) -> httpx.URL:
        try:
            url = base.join(text) if base else httpx.URL(text)
        except (httpx.InvalidURL, ValueError):
            url = httpx.URL()
        if url.scheme not in ("http", "https") or not url.raw_host or (url.port or 0) > 65535:
            raise InvalidUrl("The URL is not a valid HTTP or HTTPS URL.", hint="Use https://host/path.")
        if url.scheme == "http" and not (self.allow_http or has_checksum):
            raise InvalidUrl(
                "Plain HTTP is not allowed: the content could be modified in transit.",
                hint="Use https, add --checksum to a file, or set git.allow_http.",
            )
        return url

    async def _write(self, file: IO[bytes], chunk: bytes, used_bytes: int) -> None:
        if used_bytes + file.tell() + len(chunk) > self.max_bytes:
            raise SourceTooLarge(
                f"The downloads are larger than {self.max_bytes:,} bytes.", hint=f"Raise {self.max_bytes_setting}."
            )
        await asyncio.to_thread(file.write, chunk)


def _require_success(response: httpx.Response) -> httpx.Response:
    if response.is_success:
        return response
    # Only the first kind is retried.
    error = SourceError if response.is_server_error or response.status_code == 429 else RepositoryNotFound
    raise error(f"The server responded with status {response.status_code}.", hint="Check the URL.")


def _checksum_error(actual: str) -> InvalidInput:
    return InvalidInput(
        f"The checksum doesn't match; it is {actual}.", hint="Verify the source, and then update --checksum."
    )


def _copy_members(source: IO[bytes], archive: tarfile.TarFile, into: tarfile.TarInfo) -> None:
    source.seek(0)
    with tarfile.open(fileobj=source) as tree:
        for member in tree:
            content = tree.extractfile(member) if member.isfile() else None
            member.name, member.mtime = f"{into.name}/{member.name}", into.mtime
            archive.addfile(member, content)
