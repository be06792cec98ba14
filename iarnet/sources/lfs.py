"""Download of Git LFS content, under the URL policy and with the credential of its repository.

The protocol is the batch API with the basic transfer: https://github.com/git-lfs/git-lfs/tree/main/docs/api.
"""

import asyncio
import hashlib
import io
import re
import shutil
import ssl
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any, NamedTuple
from urllib.parse import unquote

import httpx
from pydantic import BaseModel, ValidationError

from iarnet.errors import AccessDenied, IarnetError, InvalidUrl, RepositoryNotFound, SourceError
from iarnet.runtime.pinned_requests import stream_pinned
from iarnet.sources.git_objects import LFS_DIRECTORY, GitObjectReader, GitTree
from iarnet.sources.remote import GitRemote

_POINTER = re.compile(
    rb"version https://git-lfs\.github\.com/spec/v1\r?\noid sha256:([0-9a-f]{64})\r?\nsize (\d+)\s*"
)
_POINTER_SIZES = range(120, 1024)
_MEDIA_TYPE = "application/vnd.git-lfs+json"
_BATCH_OBJECTS = 100
_MAX_BATCH_BYTES = 4 << 20
_MAX_REDIRECTS = 10
_CONNECT_TIMEOUT_S = 15.0
_UPLOAD_HINT = "Upload the content with `git lfs push --all origin`, or remove the file from the repository."


class LfsPointer(NamedTuple):
    """A file that is stored in LFS: the Git `blob` of its pointer, and the SHA-256 and bytes of its content."""

    path: str
    blob: str
    oid: str
    size: int


class _Action(BaseModel):
    href: str
    header: dict[str, str] | None = None


class _Object(BaseModel):
    oid: str
    actions: dict[str, _Action] | None = None


class _Batch(BaseModel):
    objects: list[_Object]


def list_lfs_pointers(tree: GitTree) -> list[LfsPointer]:
    """List the pointers of the files that have the attribute `filter=lfs`, once for each blob. This blocks."""
    attribute_files = [path for path in tree.paths() if path.rpartition("/")[2] == ".gitattributes"]
    if not any(b"filter=lfs" in (tree.read(path) or b"") for path in attribute_files):
        return []
    small = {e.path: e for e in tree.list_entries() if e.size in _POINTER_SIZES and not e.is_link}
    with tempfile.TemporaryDirectory() as directory:
        index = {"GIT_INDEX_FILE": f"{directory}/index"}
        tree.objects.run("read-tree", tree.hash, stdin=b"", env=index)
        paths = "".join(f"{path}\0" for path in small).encode("utf-8", "surrogateescape")
        output = tree.objects.run("check-attr", "--cached", "-z", "--stdin", "filter", stdin=paths, env=index)
    fields = output.decode("utf-8", "surrogateescape").split("\0")
    tracked = {
        small[path].sha: path for path, value in zip(fields[::3], fields[2::3], strict=False) if value == "lfs"
    }
    matches = map(_POINTER.fullmatch, tree.objects.read_many(list(tracked)))
    return [
        LfsPointer(path, blob, match[1].decode(), int(match[2]))
        for (blob, path), match in zip(tracked.items(), matches, strict=True)
        if match
    ]


def read_lfs_url(objects: GitObjectReader, commit: str) -> str:
    """Return `lfs.url` of a commit's `.lfsconfig`, or an empty string. This blocks."""
    if ".lfsconfig" not in objects.list_directory(objects.resolve_tree(commit) or ""):
        return ""
    options = ("--no-includes", "--blob", f"{commit}:.lfsconfig", "--default", "")
    return objects.run("config", *options, "--get", "lfs.url", stdin=b"").decode("utf-8", "replace").strip()


def prune_lfs_content(objects: GitObjectReader) -> None:
    """Delete the content whose pointer is no longer in the repository. This blocks."""
    for blob in objects.lfs_blobs:
        if objects.object_type(blob) is None:
            (objects.repository / LFS_DIRECTORY / blob).unlink()


async def fetch_lfs_content(remote: GitRemote, url: str, pointers: Sequence[LfsPointer], repository: Path) -> None:
    """Download and verify the content of all pointers into a repository, or of none.

    Args:
        remote: The repository that has the pointers.
        url: The LFS server, or an empty string for that of `remote`.
        pointers: At least one pointer. The caller has checked their sizes against its limit.
        repository: The bare repository.

    Raises:
        InvalidUrl: The server, a download URL or a redirect is not allowed.
        AccessDenied: The server rejects the credential.
        RepositoryNotFound: Content is missing or does not match its pointer.
        SourceError: A request failed.
    """
    incoming = repository / f"{LFS_DIRECTORY}-incoming"
    incoming.mkdir(exist_ok=True)
    try:
        if remote.url.scheme == "file" and not url:
            for pointer in pointers:
                with _report_file(pointer):
                    await asyncio.to_thread(_copy_local_object, remote, pointer, incoming / pointer.blob)
        else:
            for start in range(0, len(pointers), _BATCH_OBJECTS):
                await _download_batch(remote, url, pointers[start : start + _BATCH_OBJECTS], incoming)
        (repository / LFS_DIRECTORY).mkdir(exist_ok=True)
        for pointer in pointers:
            (incoming / pointer.blob).replace(repository / LFS_DIRECTORY / pointer.blob)
    finally:
        shutil.rmtree(incoming)


@contextmanager
def _report_file(pointer: LfsPointer) -> Iterator[None]:
    """Name the file in errors. They never repeat a URL, which may hold a token."""
    prefix = f"The Git LFS content of {pointer.path} can't be fetched."
    try:
        yield
    except IarnetError as error:
        raise type(error)(f"{prefix} {error.message}", where=pointer.path, hint=error.hint) from error
    except (httpx.HTTPError, httpx.InvalidURL, ValidationError, UnicodeError) as error:
        hint = "Check the LFS server, lfs.url in .lfsconfig, git.proxy and git.ca_bundle."
        message = f"{prefix} The request failed with {type(error).__name__}."
        raise SourceError(message, where=pointer.path, hint=hint) from None


def _copy_local_object(remote: GitRemote, pointer: LfsPointer, target: Path) -> None:
    root, name = Path(unquote(remote.url.path)), f"lfs/objects/{pointer.oid[:2]}/{pointer.oid[2:4]}/{pointer.oid}"
    source = next((path for path in (root / ".git" / name, root / name) if path.is_file()), None)
    if source is None or source.stat().st_size != pointer.size:
        hint = "Run `git lfs fetch --all` in the repository, or remove the file from it."
        raise RepositoryNotFound("The local repository has only its pointer.", hint=hint)
    shutil.copyfile(source, target)
    _verify_content(pointer, target)


def _verify_content(pointer: LfsPointer, path: Path) -> None:
    with path.open("rb") as file:
        if hashlib.file_digest(file, "sha256").hexdigest() != pointer.oid:
            raise RepositoryNotFound("The content does not match its SHA-256.", hint=_UPLOAD_HINT)


async def _download_batch(remote: GitRemote, url: str, pointers: Sequence[LfsPointer], directory: Path) -> None:
    with _report_file(pointers[0]):
        server = await _locate_server(remote, url)
        objects = [{"oid": pointer.oid, "size": pointer.size} for pointer in pointers]
        body = {"operation": "download", "transfers": ["basic"], "objects": objects}
        headers = {**(server.header or {}), "Accept": _MEDIA_TYPE, "Content-Type": _MEDIA_TYPE}
        batch, response = _Action(href=f"{server.href.rstrip('/')}/objects/batch", header=headers), io.BytesIO()
        await _send_request(remote, batch, response, _MAX_BATCH_BYTES, body)
        actions = {each.oid: each.actions or {} for each in _Batch.model_validate_json(response.getvalue()).objects}
    for pointer in pointers:
        with _report_file(pointer):
            if (download := actions.get(pointer.oid, {}).get("download")) is None:
                raise RepositoryNotFound("The LFS server does not have it.", hint=_UPLOAD_HINT)
            with (directory / pointer.blob).open("wb") as file:
                await _send_request(remote, download, file, pointer.size)
            await asyncio.to_thread(_verify_content, pointer, directory / pointer.blob)


async def _locate_server(remote: GitRemote, url: str) -> _Action:
    if url:
        return _Action(href=url)
    if remote.url.scheme == "ssh":
        return _Action.model_validate_json(await remote.authenticate_lfs())
    return _Action(href=f"{remote.url.text.rstrip('/').removesuffix('.git')}.git/info/lfs")


async def _send_request(
    remote: GitRemote, action: _Action, target: IO[bytes], max_bytes: int, body: Mapping[str, Any] | None = None
) -> None:
    """Write the response to `target`. Each redirect is checked, and one to another host gets no credentials."""
    url, headers = httpx.URL(action.href), httpx.Headers(action.header or {})
    for _ in range(_MAX_REDIRECTS + 1):
        if url.scheme not in ("http", "https") or url.userinfo:
            raise InvalidUrl("Its URL is not HTTP or HTTPS, or has a password.", hint="Use https://host/path.")
        origin, path = f"{url.scheme}://{url.netloc.decode()}", url.raw_path.decode().partition("?")[0]
        addresses, credential = await remote.authorize_request(origin, path)
        sent = httpx.Headers(credential)
        sent.update(headers)
        sent.update({"Host": url.netloc.decode(), "Accept-Encoding": "identity"})
        response = await _send_once(remote, addresses, url, sent, body, target, max_bytes)
        if not response.has_redirect_location:
            return _require_success(response.status_code, remote.explain_withheld_credential(origin + path))
        previous, url = url, url.join(response.headers["Location"])
        if (url.scheme, url.netloc) != (previous.scheme, previous.netloc):
            headers = httpx.Headers({k: v for k, v in headers.items() if k in ("accept", "content-type")})
    raise InvalidUrl(f"The server redirects more than {_MAX_REDIRECTS} times.", hint="Check the LFS server.")


async def _send_once(
    remote: GitRemote,
    addresses: Sequence[str],
    url: httpx.URL,
    headers: httpx.Headers,
    body: Mapping[str, Any] | None,
    target: IO[bytes],
    max_bytes: int,
) -> httpx.Response:
    program = remote.connector.program
    trust = await asyncio.to_thread(ssl.create_default_context, cafile=program.ca_bundle)
    timeout = httpx.Timeout(None, connect=_CONNECT_TIMEOUT_S)
    method = "POST" if body else "GET"
    async with (
        httpx.AsyncClient(verify=trust, proxy=program.proxy, timeout=timeout, trust_env=False) as client,
        stream_pinned(client, client.build_request(method, url, headers=headers, json=body), addresses) as response,
    ):
        if response.is_success:
            async for chunk in response.aiter_raw():
                if target.tell() + len(chunk) > max_bytes:
                    raise RepositoryNotFound(f"The response is larger than {max_bytes:,} bytes.", hint=_UPLOAD_HINT)
                await asyncio.to_thread(target.write, chunk)
        return response


def _require_success(status: int, access_hint: str) -> None:
    message = f"The LFS server responded with status {status}."
    if status in (401, 403):
        raise AccessDenied(
            message, hint=access_hint or "Pass a credential that can read the repository, with --credential."
        )
    if status == 429 or status >= 500:  # the only kind that is retried
        raise SourceError(message, hint="Try again later, and check the LFS quota of the repository.")
    if not 200 <= status < 300:
        raise RepositoryNotFound(message, hint=_UPLOAD_HINT)
