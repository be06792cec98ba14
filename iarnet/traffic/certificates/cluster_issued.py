"""Storage of the certificates that a cluster's cert-manager obtains (decision 0312)."""

import asyncio
from contextlib import suppress

from iarnet.errors import NotFound
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store


async def store_cluster_certificate(
    store: Store, secrets: SecretStore, clock: Clock, host: str, chain: str, key: str
) -> None:
    """Store a PEM chain and its key as the certificate of an ACME domain, and delete the previous key.

    Nothing is stored if the domain has been removed or has another certificate kind by now.

    Raises:
        InvalidCertificate: They cannot serve the domain.
    """
    # Imported lazily: most clusters never need the X.509 library.
    from iarnet.traffic.certificates.validation import validate_certificate

    validated = await asyncio.to_thread(validate_certificate, chain, key, host, clock())
    certificate = validated.model_copy(update={"from_acme": True})
    with suppress(NotFound):
        domain = await store.domains.get(host)
        if domain.certificate != "acme" or await store.domains.get_certificate(host) == certificate:
            return
        await secrets.put(certificate.key, key)
        await store.domains.put_certificate(certificate)
        for name in await secrets.names(f"tls/{host}"):
            if name != certificate.key:
                await secrets.delete(name)
