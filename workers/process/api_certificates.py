"""The certificates of the API: a self-signed one, and that of the console's domain; see decision 0281."""

import ssl
import tempfile
from contextlib import suppress
from datetime import datetime
from typing import Any

from activities.certificates import ensure_certificate_watch
from api.context import ApiContext
from iarnet.config.settings import Settings
from iarnet.errors import AlreadyExists, InvalidConfig, NotFound
from iarnet.models.domains import Domain
from iarnet.runtime.controllers import Controller

TLS_CIPHERS = "ECDHE+AESGCM:ECDHE+CHACHA20"
_PENDING_INTERVAL_S, _RENEWAL_INTERVAL_S = 10.0, 60.0


def generate_certificate(settings: Settings, now: datetime) -> None:
    """Write a self-signed certificate for the node's hosts, unless it has one."""
    # Imported lazily: most nodes need no X.509 library to start.
    from iarnet.traffic.certificates.self_signed import ensure_self_signed

    tls, hosts = settings.tls, (settings.link_host, *settings.allowed_hosts)
    if tls.cert_file and tls.key_file:
        ensure_self_signed(tls.cert_file, tls.key_file, hosts=hosts, now=now)


class ConsoleDomain:
    """Stores the console's domain, and loads each certificate that is issued for it.

    Attributes:
        key_pair: The current private key and certificate chain, if there are any.
    """

    def __init__(self, settings: Settings, services: ApiContext) -> None:
        self._settings = settings
        self._services = services
        self._tls: ssl.SSLContext | None = None
        self.key_pair: tuple[bytes, bytes] | None = None
        self.controller = Controller("console-certificate", self._reconcile, interval_s=_PENDING_INTERVAL_S)

    async def register(self) -> None:
        """Make the stored domain that of the settings. Raises `InvalidConfig` if an application has its host."""
        settings, domains = self._settings, self._services.store.domains
        host, port = settings.console_host, settings.api_address.port
        changed = [d.host for d in await domains.list(with_console=True) if not d.app and d.host != host]
        for stale in changed:
            with suppress(NotFound):
                await domains.delete(stale)
        if base := settings.default_domains:
            url, kind = f"https://{host}:{port}", base.certificate
            try:
                await domains.put(
                    Domain(host=host, app="", component="console", port=port, certificate=kind, url=url)
                )
            except AlreadyExists as error:
                hint = f"Start the node without base_domain, and run `iarnet domains rm {host}`."
                raise InvalidConfig(
                    f"An application has the domain {host}.", where="base_domain", hint=hint
                ) from error
            changed.append(host)
        for each in changed:
            await ensure_certificate_watch(self._services.temporal, each, changed=True)
        await self.load_host()

    async def load_host(self) -> str:
        """Load the newest certificate, and return the console's host, or "" while it has no valid one."""
        host, services = self._settings.console_host, self._services
        certificate = await services.store.domains.get_certificate(host) if host else None
        if certificate is None or certificate.not_after <= services.clock():
            return ""
        chain = certificate.chain.encode()
        if not (self.key_pair and self.key_pair[1] == chain):
            with suppress(NotFound):  # renewed in the meantime
                self._use((await services.secrets.get(certificate.key)).encode(), chain)
        return host if self.key_pair else ""

    def select_certificate(self, connection: Any, server_name: str | None, _: Any) -> None:
        """Present the certificate to a client that asks for the console's host (RFC 6066, section 3)."""
        if self._tls and (server_name or "").lower() == self._settings.console_host:
            connection.context = self._tls

    async def _reconcile(self) -> float:
        return _RENEWAL_INTERVAL_S if await self.load_host() else _PENDING_INTERVAL_S

    def _use(self, key: bytes, chain: bytes) -> None:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.set_ciphers(TLS_CIPHERS)
        # The `ssl` module loads a key only from a file.
        with tempfile.NamedTemporaryFile(dir=self._settings.data_dir, buffering=0) as file:
            file.write(key + chain)
            tls.load_cert_chain(file.name)
        self._tls, self.key_pair = tls, (key, chain)
