"""ACME issuance end to end: Pebble validates through a real Envoy, which then serves the certificate."""

import asyncio
import hashlib
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from temporalio.testing import ActivityEnvironment

from activities.certificates import CertificateActivities
from iarnet.models.activity_io import IssueCertificateInput, IssueCertificateResult
from iarnet.models.domains import Certificate, Domain
from iarnet.traffic.certificates.acme_issuer import AcmeIssuer
from iarnet.traffic.certificates.internal_ca import InternalCA
from tests.support.traffic.gateway_harness import GatewayHarness, run_gateway_harness
from tests.support.traffic.pebble_server import PebbleServer, run_pebble
from workers.node import utc_now

pytestmark = pytest.mark.needs("third-party")

HOST = "shop.example.org"


class AcmeHarness:
    """An Envoy that serves an app, and a Pebble that validates domains on Envoy's HTTP port."""

    def __init__(self, harness: GatewayHarness, pebble: PebbleServer) -> None:
        self.harness = harness
        self.pebble = pebble
        self.internal_ca = InternalCA(harness.secrets, "here", utc_now, ["example.org"])
        acme = AcmeIssuer(
            pebble.directory,
            agree=True,
            email="",
            ca_bundle=pebble.ca_bundle,
            secrets=harness.secrets,
            clock=utc_now,
        )
        self._activities = CertificateActivities(
            harness.store, harness.secrets, harness.gateway, {"internal": self.internal_ca, "acme": acme}, utc_now
        )

    async def add(self, host: str = HOST) -> None:
        await self.harness.store.domains.put(Domain(host=host, app="shop", component="api", certificate="acme"))
        await self.harness.gateway.refresh("shop")

    async def issue(self, host: str = HOST) -> Certificate:
        issued: IssueCertificateResult = await ActivityEnvironment().run(
            self._activities.issue_certificate, IssueCertificateInput(host=host, kind="acme")
        )
        assert issued.problem == ""
        certificate = await self.harness.store.domains.get_certificate(host)
        assert certificate
        return certificate

    async def served_fingerprint(self, host: str = HOST) -> str:
        """Return the SHA-256 fingerprint of the certificate served to a client that trusts only Pebble."""
        _, writer = await self.connect(host)
        fingerprint = hashlib.sha256(writer.get_extra_info("ssl_object").getpeercert(binary_form=True)).hexdigest()
        writer.close()
        return fingerprint

    async def connect(self, host: str = HOST) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        context = ssl.create_default_context(cadata=await self.pebble.root())
        return await asyncio.open_connection(
            "127.0.0.1", self.harness.ingress.https, ssl=context, server_hostname=host
        )


@pytest.fixture
async def acme_env(tmp_path: Path) -> AsyncIterator[AcmeHarness]:
    async with run_gateway_harness(tmp_path) as harness, run_pebble(tmp_path, harness.ingress.http) as pebble:
        await harness.serve()
        await harness.replica()
        yield AcmeHarness(harness, pebble)


async def test_envoy_serves_challenge_and_new_certificate(acme_env: AcmeHarness) -> None:
    await acme_env.add()
    first = await acme_env.issue()
    assert (await acme_env.served_fingerprint())[:16] == first.key.rpartition("/")[2]
    reader, writer = await acme_env.connect()
    second = await acme_env.issue()
    assert (await acme_env.served_fingerprint())[:16] == second.key.rpartition("/")[2] != first.key.rpartition("/")[2]
    writer.write(f"GET / HTTP/1.1\r\nhost: {HOST}\r\n\r\n".encode())
    assert (await reader.readuntil(b"\r\n")).startswith(
        b"HTTP/1.1 200"
    )  # on the connection that uses the first certificate
    writer.close()
    assert await acme_env.harness.secrets.names("tls") == [second.key]
    assert await acme_env.harness.store.domains.list_challenges() == []


async def test_issues_several_domains_concurrently(acme_env: AcmeHarness) -> None:
    hosts = [f"{name}.example.org" for name in ("one", "two", "three", "four")]
    for host in hosts:
        await acme_env.add(host)
    certificates = await asyncio.gather(*(acme_env.issue(host) for host in hosts))
    for certificate in certificates:
        assert (await acme_env.served_fingerprint(certificate.host))[:16] == certificate.key.rpartition("/")[2]
