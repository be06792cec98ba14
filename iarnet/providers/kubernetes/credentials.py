"""The sources of a cluster's address and credentials.

The client calls `load_configuration` again whenever the server rejects its credentials, so renewed ones take effect
without a restart.
"""

import asyncio
import re
import time
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Protocol
from urllib.parse import urlsplit

from iarnet.config.sections import SocketAddress, is_loopback
from iarnet.errors import IarnetError, InvalidConfig, InvalidInput, PrerequisiteMissing, ProviderUnavailable
from iarnet.models.provider import ProviderRegistration
from iarnet.providers.base import SecretReader
from iarnet.providers.kubernetes.kubeconfig import KubeContext, parse_kubeconfig, select_context

if TYPE_CHECKING:
    from kubernetes.aio.client import Configuration

SERVICE_ACCOUNT_DIRECTORY = Path("/var/run/secrets/kubernetes.io/serviceaccount")
"""Kubernetes mounts this directory into every pod that may call its API."""

# The kubelet replaces a token at 80% of its lifetime, which is at least ten minutes.
_TOKEN_REFRESH_S = 60.0
_PLUGIN_TIMEOUT_S = 30.0
_BEARER = "BearerToken"


@dataclass(frozen=True)
class ClusterLocation:
    """The URL of an API server, and the namespace that the credentials name, if any."""

    url: str
    namespace: str = ""


class ClusterCredentials(Protocol):
    """A way to authenticate to one cluster."""

    async def locate(self) -> ClusterLocation:
        """Validate the credentials without contacting the cluster, and return where they apply."""
        ...

    async def load_configuration(self) -> "Configuration":
        """Return the client's configuration with the current credentials. Raises only `IarnetError`."""
        ...


@dataclass(frozen=True)
class ServiceAccount:
    """The service account of the pod in which the node runs."""

    url: str
    directory: Path = SERVICE_ACCOUNT_DIRECTORY
    refresh_s: float = _TOKEN_REFRESH_S

    async def locate(self) -> ClusterLocation:
        """Return the API server's address inside the cluster, and the pod's namespace."""
        return ClusterLocation(self.url, await self._read("namespace"))

    async def load_configuration(self) -> "Configuration":
        """Return a configuration that follows the rotation of the token."""
        from kubernetes.aio.client import Configuration

        async def load_token(configuration: "Configuration") -> None:
            configuration.api_key[_BEARER] = f"Bearer {await self._read('token')}"

        configuration = Configuration(host=self.url, ca_cert_data=await self._read("ca.crt"))
        return await _refresh_periodically(configuration, load_token, self.refresh_s)

    async def _read(self, name: str) -> str:
        try:
            return (await asyncio.to_thread((self.directory / name).read_text)).strip()
        except OSError as error:
            raise PrerequisiteMissing(
                f"Cannot read the {name} of the pod's service account: {error.strerror}.",
                where=str(self.directory / name),
                hint="Set automountServiceAccountToken to true in the pod's spec.",
            ) from error


def find_service_account(
    environ: Mapping[str, str], directory: Path = SERVICE_ACCOUNT_DIRECTORY
) -> ServiceAccount | None:
    """Return the pod's service account, or None unless both its token and the API server's address are present."""
    host, port = environ.get("KUBERNETES_SERVICE_HOST"), environ.get("KUBERNETES_SERVICE_PORT", "")
    if not host or not (directory / "token").exists():
        return None
    return ServiceAccount(f"https://{SocketAddress(host, int(port) if port.isdecimal() else 443)}", directory)


@dataclass(frozen=True)
class TrustedKubeconfig:
    """The kubeconfig that the node's own configuration names. It may use files and credential plugins."""

    path: Path
    context: str = ""

    async def locate(self) -> ClusterLocation:
        """Return the server and namespace of the context. Raises `InvalidConfig`."""
        selected = await asyncio.to_thread(self.read_context)
        return ClusterLocation(selected.cluster["server"], selected.namespace)

    def read_context(self) -> KubeContext:
        """Return the configured context. Raises `InvalidConfig`."""
        where = "kubernetes.kubeconfig"
        try:
            return select_context(self.path.read_text(), self.context)
        except (OSError, ValueError) as error:
            reason = error.strerror if isinstance(error, OSError) else "it is not a text file"
            hint = "Correct the path, or remove the setting."
            raise InvalidConfig(f"Cannot read {self.path}: {reason}.", where=where, hint=hint) from None
        except InvalidInput as error:
            hint = f"Correct the file, or set kubernetes.context. {error.hint}"
            raise InvalidConfig(error.message, where=where, hint=hint) from None

    async def load_configuration(self) -> "Configuration":
        """Return the configuration as the official client loads it. The file is never written."""
        from kubernetes.aio.client import Configuration
        from kubernetes.aio.config import load_kube_config

        configuration = Configuration()
        name = (await asyncio.to_thread(self.read_context)).name
        try:
            async with asyncio.timeout(_PLUGIN_TIMEOUT_S):
                await load_kube_config(str(self.path), name, configuration, persist_config=False)  # type: ignore[no-untyped-call]
        except Exception as error:  # the loader passes on whatever a field or a plugin causes
            raise ProviderUnavailable(
                f"Cannot load the credentials in {self.path}: {str(error) or type(error).__name__}",
                where="kubernetes.kubeconfig",
                hint="Check that `kubectl version --kubeconfig FILE` works for the node's user.",
            ) from error
        return configuration


@dataclass(frozen=True)
class StoredCredentials:
    """The token or untrusted kubeconfig of a registration. `directory` is private and receives the client key."""

    registration: ProviderRegistration
    secrets: SecretReader
    directory: Path

    async def locate(self) -> ClusterLocation:
        """Return the registration's URL, or else the kubeconfig's. Raises `InvalidInput` or `NotFound`."""
        selected = await self._read_context()
        return ClusterLocation(_validate_url(self.registration.url or selected.cluster["server"]), selected.namespace)

    async def load_configuration(self) -> "Configuration":
        """Return a configuration that is built from the allowed fields alone."""
        from kubernetes.aio.client import Configuration

        try:
            selected, location = await self._read_context(), await self.locate()
        except IarnetError as error:
            raise ProviderUnavailable(error.message, where=error.where, hint=error.hint) from error
        authority = self.registration.config.get("ca_cert") or selected.decode("certificate-authority-data")
        configuration = Configuration(
            host=location.url,
            ca_cert_data=authority.encode("ascii", "ignore").decode() or None,
            verify_ssl=bool(authority) or not selected.cluster.get("insecure-skip-tls-verify"),
            tls_server_name=selected.cluster.get("tls-server-name"),
        )
        if token := selected.user.get("token"):
            configuration.api_key[_BEARER] = f"Bearer {token.strip()}"
        if certificate := selected.decode("client-certificate-data"):
            chain = f"{certificate}\n{selected.decode('client-key-data')}"
            configuration.cert_file = await asyncio.to_thread(self._write_private_file, chain)
        return configuration

    async def _read_context(self) -> KubeContext:
        names = self.registration.secrets
        if "kubeconfig" in names:
            text = await self.secrets.get(names["kubeconfig"])
            selected = await asyncio.to_thread(parse_kubeconfig, text, self.registration.config.get("context", ""))
        else:
            selected = KubeContext("", "", {"server": ""}, {"token": await self.secrets.get(names["token"])})
        _validate_credentials(selected)
        return selected

    def _write_private_file(self, text: str) -> str:
        path = self.directory / "client.pem"
        path.touch(mode=0o600)
        path.write_text(text)
        return str(path)


async def _refresh_periodically(
    configuration: "Configuration", load: Callable[["Configuration"], Awaitable[None]], interval_s: float
) -> "Configuration":
    """Call `load` now, and again before any request once `interval_s` has passed."""
    due = 0.0

    async def refresh(current: "Configuration") -> None:
        nonlocal due
        if time.monotonic() >= due:
            await load(current)
            due = time.monotonic() + interval_s

    await refresh(configuration)
    configuration.refresh_api_key_hook = refresh  # type: ignore[assignment]
    return configuration


def _validate_url(url: str) -> str:
    try:
        parts = urlsplit(url)
        host, _ = parts.hostname or "", parts.port
        host.encode("idna")  # as the resolver does, which refuses empty and long labels
        is_secure = parts.scheme == "https" or (parts.scheme == "http" and is_loopback(host))
        is_valid = is_secure and bool(re.fullmatch(r"[\w.:-]+", host, re.ASCII)) and not re.search(r"[@?#\s]", url)
    except ValueError:
        is_valid = False
    if not is_valid:
        raise InvalidInput(
            "The URL of a Kubernetes API server must look like https://HOST:6443.",
            where="url",
            hint="`kubectl cluster-info` shows it. Plain HTTP is accepted only on loopback.",
        )
    return url.rstrip("/")


def _validate_credentials(selected: KubeContext) -> None:
    token = selected.user.get("token")
    if token is not None and not re.fullmatch(r"[!-~]+", token.strip()):
        hint = "Create one with `kubectl create token SERVICE_ACCOUNT`."
        raise InvalidInput("The token is empty, or contains spaces or special characters.", where="token", hint=hint)
    selected.decode("certificate-authority-data")
    certificate, key = selected.decode("client-certificate-data"), selected.decode("client-key-data")
    # OpenSSL would ask for the passphrase of an encrypted key on the node's terminal.
    if bool(certificate) != bool(key) or re.search(r"BEGIN ENCRYPTED|,\s*ENCRYPTED", certificate + key):
        raise InvalidInput(
            "A client certificate requires a client key without a passphrase, and the other way around.",
            where="kubeconfig",
            hint="Set both client-certificate-data and client-key-data, or use a token.",
        )
