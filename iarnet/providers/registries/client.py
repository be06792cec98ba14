"""A client of OCI registries that stores nothing there, so that a node needs no Docker engine to find an image.

Protocols: https://github.com/opencontainers/distribution-spec/blob/main/spec.md and
https://distribution.github.io/distribution/spec/auth/token/
"""

import asyncio
import hashlib
import json
import re
import ssl
from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx

from iarnet.config.sections import is_loopback
from iarnet.errors import IarnetError, ImageUnavailable, ProviderError, SourceError
from iarnet.models.image import can_execute, is_image_name
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.registry import (
    DOCKER_HUB,
    PREBUILT_REPOSITORY,
    ImageDescription,
    ImageReference,
    RegistryCredential,
    list_volume_paths,
    parse_image_reference,
)
from iarnet.providers.claim_home import read_image_home
from iarnet.providers.registries.credentials import RegistryCredentials, encode_basic_auth
from iarnet.runtime.pinned_requests import stream_pinned
from iarnet.runtime.ssrf_guard import NO_PRIVATE_HOSTS, HostAllowlist, resolve_host_addresses

_MANIFEST_TYPES = (
    "application/vnd.oci.image.index.v1+json",
    "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.docker.distribution.manifest.v2+json",
)
_DIGEST = re.compile(r"sha256:[0-9a-f]{64}")
_CHALLENGE_PARAMETER = re.compile(r'(\w+)="([^"]*)"')
_DOCKER_HUB_API = "registry-1.docker.io"
_UNTRUSTED_CERTIFICATE = "CERTIFICATE_VERIFY_FAILED"
_MAX_BODY_BYTES = 4 << 20
_MAX_REDIRECTS = 5
_REQUEST_TIMEOUT_S = 10.0
_TIMEOUT_S = 20.0


class RegistryClient:
    """Reads manifests and image configurations with the stored credentials.

    Args:
        credentials: The stored credentials.
        allowlist: The private hosts from which applications' images may be pulled.
        insecure_registries: The registries that may be reached over plain HTTP, besides those on loopback addresses.
        ca_bundle: CA certificates to trust in addition to the system's.
        push_prefixes: Each `HOST[:PORT][/PATH]` under which the node pushes.
    """

    def __init__(
        self,
        credentials: RegistryCredentials,
        *,
        allowlist: HostAllowlist = NO_PRIVATE_HOSTS,
        insecure_registries: Collection[str] = (),
        ca_bundle: Path | None = None,
        push_prefixes: Collection[str] = (),
    ) -> None:
        self._push_prefixes = [prefix for prefix in push_prefixes if prefix]
        self.credentials = credentials
        self.allowlist = allowlist
        self._insecure = HostAllowlist(tuple(insecure_registries))
        self._ca_bundle = ca_bundle
        self._tls: ssl.SSLContext | None = None

    async def describe_image(
        self, image: str, architecture: str, *, trusted: bool = False, project: str = DEFAULT_PROJECT
    ) -> ImageDescription | None:
        """Describe an image, or return None if the registry has none for this architecture.

        Args:
            image: The image's name.
            architecture: Selects the image of a multi-platform index.
            trusted: The node's operator named the registry, not a repository, so it may refer to private hosts.
            project: The project whose credential is used.

        Raises:
            ImageUnavailable: The registry refused the credential, or its response is invalid.
            ProviderError: The registry is unreachable. The error is retryable.
            InvalidUrl: The registry is not trusted, and it is on a private host or refers to one.
        """
        if not is_image_name(image):
            raise ImageUnavailable(f"{image!r} is not a valid image name.", where=image, hint="Check the name.")
        reference = parse_image_reference(image)
        credential = await self.credentials.find(image, project)
        async with self._connect(reference.registry, credential, trusted=trusted) as session:
            return await _describe_image(session, reference, architecture)

    async def can_pull(self, image: str, project: str) -> bool:
        """Return whether a registry shows an image's manifest to a project. Raises as `describe_image`."""
        reference = parse_image_reference(image)
        credential = await self.credentials.find(image, project)
        async with self._connect(reference.registry, credential, trusted=False) as session:
            return await session.read_document(f"{reference.repository}/manifests", reference.version) is not None

    async def verify_credential(self, credential: RegistryCredential, *, trusted: bool = True) -> None:
        """Check that a registry accepts a credential. See `describe_image` for `trusted` and the errors."""
        async with self._connect(credential.registry, credential, trusted=trusted) as session:
            response = await session.request("GET", "")
            if response.status in (401, 403):
                raise session.create_denied_error()
            session.require_success(response)

    async def requires_login(self, image: str, *, trusted: bool) -> bool:
        """Return whether a registry denies an image's manifest to anonymous clients. Raises as `describe_image`."""
        reference = parse_image_reference(image)
        async with self._connect(reference.registry, None, trusted=trusted) as session:
            return await session.try_request("HEAD", f"{reference.repository}/manifests/{reference.version}") is None

    async def can_push(self, repository: str, credential: RegistryCredential, *, trusted: bool) -> bool:
        """Return whether a credential may start a blob upload, which is canceled. Raises as `describe_image`.

        `repository` includes the registry's host. See "Pushing blobs" in the distribution specification.
        """
        reference = parse_image_reference(repository)
        async with self._connect(reference.registry, credential, trusted=trusted) as session:
            response = await session.try_request("POST", f"{reference.repository}/blobs/uploads/")
            if response is None or response.status >= 400:
                return False
            await session.cancel_upload(response.headers.get("Location", ""))
            return True

    async def find_writable_repository(self, credential: RegistryCredential, *, trusted: bool) -> str:
        """Return a repository to which a credential can push, or "". Raises as `describe_image`.

        Registries grant access per repository and cannot list the grants. This tries the node's own paths in the
        registry, and that of the account.
        """
        for prefix in (*self._push_prefixes, f"{credential.registry}/{credential.username.lower()}"):
            name = f"{prefix}/{PREBUILT_REPOSITORY}"
            is_candidate = is_image_name(name) and parse_image_reference(name).registry == credential.registry
            if is_candidate and await self.can_push(name, credential, trusted=trusted):
                return name
        return ""

    @asynccontextmanager
    async def _connect(
        self, registry: str, credential: RegistryCredential | None, *, trusted: bool
    ) -> AsyncIterator["_Session"]:
        tls = await asyncio.to_thread(self._load_tls_context)
        limits = httpx.Limits(max_keepalive_connections=0)  # see `stream_pinned`
        try:
            async with (
                asyncio.timeout(_TIMEOUT_S),
                httpx.AsyncClient(verify=tls, timeout=_REQUEST_TIMEOUT_S, limits=limits, trust_env=False) as http,
            ):
                yield _Session(http, registry, credential, self._insecure, None if trusted else self.allowlist)
        except (httpx.HTTPError, TimeoutError, SourceError) as error:
            raise _unreachable_error(registry, str(error) or "the request timed out") from error
        except (httpx.InvalidURL, ValueError, LookupError, TypeError, AttributeError, RecursionError) as error:
            raise ImageUnavailable(
                f"The response of {registry} is not that of an OCI registry.",
                where=registry,
                hint="Check the registry's host and port.",
            ) from error

    def _load_tls_context(self) -> ssl.SSLContext:
        if self._tls is None:
            context = ssl.create_default_context()
            if self._ca_bundle:
                context.load_verify_locations(self._ca_bundle)
            self._tls = context
        return self._tls


@dataclass(frozen=True)
class _Response:
    status: int
    headers: httpx.Headers
    body: bytes


class _Session:
    """The requests of one operation on one registry. `allowlist` is None if every private host may be reached."""

    def __init__(
        self,
        http: httpx.AsyncClient,
        registry: str,
        credential: RegistryCredential | None,
        insecure: HostAllowlist,
        allowlist: HostAllowlist | None,
    ) -> None:
        self._http, self._registry, self._credential = http, registry, credential
        self._insecure, self._allowlist = insecure, allowlist
        self._base = httpx.URL(f"https://{_DOCKER_HUB_API if registry == DOCKER_HUB else registry}/v2/")
        self._authorization = ""

    async def read_document(self, path: str, digest: str) -> tuple[str, Any] | None:
        """Return the digest and content of a JSON document, or None if it is missing. `digest` may be a tag."""
        response = await self.request("GET", f"{path}/{digest}")
        # Registries that issue tokens do not reveal whether a repository exists.
        if response.status == 404 or (response.status in (401, 403) and self._authorization.startswith("Bearer")):
            return None
        self.require_success(response)
        actual = f"sha256:{hashlib.sha256(response.body).hexdigest()}"
        if _DIGEST.fullmatch(digest) and actual != digest:
            raise ValueError("the content does not have the requested digest")
        return actual, json.loads(response.body)

    async def request(self, method: str, path: str) -> _Response:
        """Request a path below `/v2/`, authenticating if the registry asks for it."""
        response = await self._send_to_registry(method, path)
        if response.status == 401 and not self._authorization:
            self._authorization = await self._answer_challenge(response.headers.get("WWW-Authenticate", ""))
            response = await self._send_to_registry(method, path)
        return response

    async def try_request(self, method: str, path: str) -> _Response | None:
        """Send a request, and return None if it is denied. Raises `ProviderError` for a temporary failure."""
        try:
            response = await self.request(method, path)
        except ImageUnavailable:  # denied by the token service
            return None
        if response.status == 429 or response.status >= 500:
            self.require_success(response)
        return None if response.status in (401, 403) else response

    async def cancel_upload(self, location: str) -> None:
        """Try to cancel a blob upload. Not every account may, and registries delete abandoned uploads themselves."""
        with suppress(IarnetError, httpx.HTTPError, httpx.InvalidURL, ValueError):
            path = self._base.join(location).raw_path.decode()
            if "/blobs/uploads/" in path:
                self._authorization = ""  # a token for pushing need not allow it
                await self.request("DELETE", path.removeprefix("/v2/"))

    def require_success(self, response: _Response) -> None:
        """Raise `ImageUnavailable` or, for a temporary failure, `ProviderError` unless the status is 200."""
        if response.status in (401, 403):
            raise self.create_denied_error()
        if response.status == 429 or response.status >= 500:
            raise _unreachable_error(self._registry, f"it responded with status {response.status}")
        if response.status != 200:
            raise ValueError(f"unexpected status {response.status}")

    def create_denied_error(self) -> ImageUnavailable:
        """Return the error for a missing or rejected credential."""
        problem = (
            f"rejected the credential of {self._credential.username}" if self._credential else "requires a login"
        )
        return ImageUnavailable(
            f"Registry {self._registry} {problem}.",
            where=self._registry,
            hint=f"Store a valid credential: `iarnet admin registries set {self._registry} --username NAME`.",
        )

    async def _send_to_registry(self, method: str, path: str) -> _Response:
        try:
            return await self._follow(method, httpx.URL(f"{self._base}{path}"), self._authorization)
        except httpx.ConnectError as error:
            # As in Docker, an insecure registry is tried with TLS first.
            if (
                self._base.scheme == "http"
                or _UNTRUSTED_CERTIFICATE in str(error)
                or not self._may_use_http(self._base)
            ):
                raise
        self._base = self._base.copy_with(scheme="http")
        return await self._follow(method, httpx.URL(f"{self._base}{path}"), self._authorization)

    async def _answer_challenge(self, challenge: str) -> str:
        basic = f"Basic {encode_basic_auth(self._credential)}" if self._credential else ""
        if not challenge.lower().startswith("bearer"):
            if not basic:
                raise self.create_denied_error()
            return basic
        parameters = dict(_CHALLENGE_PARAMETER.findall(challenge))
        realm = httpx.URL(parameters["realm"])
        query = {name: parameters[name] for name in ("service", "scope") if name in parameters}
        response = await self._follow("GET", realm.copy_merge_params(query), basic)
        self.require_success(response)
        issued = json.loads(response.body)
        token = issued.get("token") or issued["access_token"]
        # An invalid header value would be quoted in an error.
        if not re.fullmatch(r"[!-~]+", token):
            raise ValueError("the token is malformed")
        return f"Bearer {token}"

    async def _follow(self, method: str, url: httpx.URL, authorization: str) -> _Response:
        """Follow redirects. Only the first origin gets `authorization`; blobs are often served by other hosts."""
        origin = (url.scheme, url.netloc)
        for _ in range(_MAX_REDIRECTS + 1):
            is_authorized = authorization and (url.scheme, url.netloc) == origin
            response = await self._send(method, url, {"Authorization": authorization} if is_authorized else {})
            if response.status not in (301, 302, 303, 307, 308):
                return response
            url = url.join(response.headers["Location"])
        raise ValueError("too many redirects")

    async def _send(self, method: str, url: httpx.URL, headers: Mapping[str, str]) -> _Response:
        if url.scheme != "https" and "Authorization" in headers and not self._may_use_http(url):
            raise ImageUnavailable(
                f"Registry {self._registry} asks for the credential at {url.host} without TLS.",
                where=self._registry,
                hint="Enable TLS on that host, or add it to builds.insecure_registries.",
            )
        accepted = {"Accept": ", ".join((*_MANIFEST_TYPES, "application/json")), "Accept-Encoding": "identity"}
        request = self._http.build_request(method, url, headers={**accepted, **headers})
        async with stream_pinned(self._http, request, await self._resolve(url)) as response:
            body = bytearray()
            async for chunk in response.aiter_raw():
                body += chunk
                if len(body) > _MAX_BODY_BYTES:
                    raise ValueError("the response is too large")
            return _Response(response.status_code, response.headers, bytes(body))

    async def _resolve(self, url: httpx.URL) -> tuple[str, ...]:
        host, port = url.raw_host.decode(), url.port or (443 if url.scheme == "https" else 80)
        is_allowed = self._allowlist is None or self._allowlist.allows(host, port)
        hint = NO_PRIVATE_HOSTS.hint(host, port)
        return await resolve_host_addresses(host, port, allow_private=is_allowed, hint=hint)

    def _may_use_http(self, url: httpx.URL) -> bool:
        is_local = is_loopback(url.host) and is_loopback(self._base.host)
        return is_local or self._insecure.allows(url.host, url.port or 80)


async def _describe_image(session: _Session, reference: ImageReference, architecture: str) -> ImageDescription | None:
    manifests = f"{reference.repository}/manifests"
    if (found := await session.read_document(manifests, reference.version)) is None:
        return None
    digest, manifest = found
    if "manifests" in manifest:
        entry = _select_platform(manifest["manifests"], architecture)
        if entry is None or (found := await session.read_document(manifests, _get_digest(entry))) is None:
            return None
        manifest = found[1]
    found = await session.read_document(f"{reference.repository}/blobs", _get_digest(manifest["config"]))
    if found is None:
        return None
    id, document = found
    config = document.get("config") or {}
    labels = dict(config.get("Labels") or {})
    user = str(config.get("User") or "")
    return ImageDescription(
        id,
        str(document["architecture"]),
        list_volume_paths(config),
        labels,
        digest,
        user=user,
        home=read_image_home(config),
        working_dir=str(config.get("WorkingDir") or ""),
    )


def _select_platform(entries: list[Any], architecture: str) -> Any:
    platforms = [(entry.get("platform") or {}, entry) for entry in entries]
    usable = [(p["architecture"], e) for p, e in platforms if p.get("os") == "linux"]
    usable.sort(key=lambda each: each[0] != architecture)
    return next((entry for each, entry in usable if can_execute(architecture, each)), None)


def _get_digest(descriptor: Mapping[str, Any]) -> str:
    if not _DIGEST.fullmatch(descriptor["digest"]):
        raise ValueError("the digest is malformed")
    return str(descriptor["digest"])


def _unreachable_error(registry: str, reason: str) -> ProviderError:
    hint = "Check that the registry is running, and that this node can reach it."
    if _UNTRUSTED_CERTIFICATE in reason:
        hint = "Set builds.registry_ca_bundle to the certificate of the registry's CA."
    elif "SSL" in reason:
        hint = f"If the registry has no TLS, add {registry} to builds.insecure_registries."
    return ProviderError(f"Registry {registry} is unreachable: {reason}", where=registry, hint=hint)
