"""Pebble, a real ACME test server, and its DNS server, each running as a process on free ports."""

import asyncio
import json
import os
import ssl
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx

from iarnet.models.domains import AcmeChallenge
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.traffic.certificates.internal_ca import InternalCA
from tests.conftest import skip_missing
from tests.support.ports import find_free_port
from tests.support.processes import bind_to_parent
from tests.support.tiers import require
from tests.support.traffic.gateway_harness import WITHIN_S
from workers.node import utc_now

SETUP = Path(__file__).parents[3] / "tools" / "setup"
BLOCKED = "blocked.example.org"


@dataclass(frozen=True)
class PebbleServer:
    """A running Pebble. It validates every domain at `127.0.0.1:http_port`; `ca_bundle` verifies its own TLS."""

    directory: str
    management: str
    dns: str
    http_port: int
    ca_bundle: Path

    async def root(self) -> str:
        """Return the PEM root of the certificates it issues, which differs for each process."""
        async with httpx.AsyncClient(verify=ssl.create_default_context(cafile=self.ca_bundle)) as http:
            return (await http.get(f"{self.management}/roots/0")).text

    async def break_dns(self, host: str) -> None:
        """Make DNS lookups of the host fail until `restore_dns` is called."""
        await self._dns("set-servfail", host)

    async def restore_dns(self, host: str) -> None:
        await self._dns("clear-servfail", host)

    async def _dns(self, action: str, host: str) -> None:
        async with httpx.AsyncClient() as http:
            (await http.post(f"{self.dns}/{action}", json={"host": f"{host}."})).raise_for_status()


@asynccontextmanager
async def run_pebble(work_dir: Path, http_port: int = 0) -> AsyncIterator[PebbleServer]:
    """Run Pebble. An `http_port` of 0 picks a free port."""
    binaries = await asyncio.to_thread(find_pebble_programs)
    directory, management, dns_port, dns_management = [find_free_port() for _ in range(4)]
    server = PebbleServer(
        f"https://localhost:{directory}/dir",
        f"https://localhost:{management}",
        f"http://127.0.0.1:{dns_management}",
        http_port or find_free_port(),
        work_dir / "pebble-ca.pem",
    )
    await _write_tls_files(work_dir)
    (work_dir / "pebble.json").write_text(json.dumps(_configuration(work_dir, server)))
    dns = [binaries / "pebble-challtestsrv", "-defaultIPv4", "127.0.0.1", "-defaultIPv6", ""]
    dns += ["-dnsserver", f"127.0.0.1:{dns_port}", "-management", f"127.0.0.1:{dns_management}"]
    dns += [word for kind in ("-http01", "-https01", "-tlsalpn01", "-doh") for word in (kind, "")]
    pebble = [
        binaries / "pebble",
        "-config",
        work_dir / "pebble.json",
        "-dnsserver",
        f"127.0.0.1:{dns_port}",
        "-strict",
    ]
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(_run_process(dns, work_dir / "dns.log"))
        await stack.enter_async_context(_run_process(pebble, work_dir / "pebble.log"))
        for port in (directory, management, dns_management):
            await _wait_for_port(port, work_dir)
        yield server


class ChallengeServer:
    """A web server that serves only ACME challenge responses. `requested_hosts` records the requested hosts."""

    def __init__(self) -> None:
        self.requested_hosts: list[str] = []
        self._responses: dict[str, str] = {}

    async def publish(self, challenge: AcmeChallenge) -> None:
        self._responses[f"{challenge.host}/.well-known/acme-challenge/{challenge.token}"] = challenge.answer

    @asynccontextmanager
    async def serving(self, port: int) -> AsyncIterator[None]:
        async with await asyncio.start_server(self._serve, "127.0.0.1", port):
            yield

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = (await reader.readuntil(b"\r\n\r\n")).decode()
        host = next(line for line in head.splitlines() if line.lower().startswith("host:")).split(":")[1].strip()
        self.requested_hosts.append(host)
        answer = self._responses.get(host + head.split()[1], "")
        status = "200 OK" if answer else "404 Not Found"
        writer.write(
            f"HTTP/1.1 {status}\r\ncontent-length: {len(answer)}\r\nconnection: close\r\n\r\n{answer}".encode()
        )
        writer.close()


def find_pebble_programs() -> Path:
    require("third-party")
    done = subprocess.run(
        [sys.executable, SETUP / "machine.py", "pebble"], capture_output=True, text=True, timeout=600, check=False
    )
    if done.returncode:
        skip_missing(f"Pebble ({done.stderr.strip()[-300:]})")
    return Path(done.stdout.splitlines()[-1])


async def _write_tls_files(work_dir: Path) -> None:
    async def ignore_challenge(challenge: AcmeChallenge) -> None: ...

    authority = InternalCA(
        EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)), "the tests", utc_now, ["localhost"]
    )
    pair = await authority.issue("localhost", ignore_challenge)
    (work_dir / "pebble-ca.pem").write_text(await authority.certificate())
    (work_dir / "pebble.pem").write_text(pair.certificate.chain)
    (work_dir / "pebble.key").write_text(pair.key)


def _configuration(work_dir: Path, server: PebbleServer) -> dict[str, Any]:
    return {
        "pebble": {
            "listenAddress": server.directory.split("/")[2].replace("localhost", "127.0.0.1"),
            "managementListenAddress": server.management.split("/")[2].replace("localhost", "127.0.0.1"),
            "certificate": str(work_dir / "pebble.pem"),
            "privateKey": str(work_dir / "pebble.key"),
            "httpPort": server.http_port,
            "tlsPort": 1,
            "domainBlocklist": [BLOCKED],
            "retryAfter": {"authz": 1, "order": 1},
            "keyAlgorithm": "ecdsa",
        }
    }


@asynccontextmanager
async def _run_process(argv: list[Any], log: Path) -> AsyncIterator[None]:
    """Run a process with Pebble's random validation delay and authorization reuse turned off."""
    environment = os.environ | {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_AUTHZREUSE": "0"}
    with log.open("wb") as output:
        bound = bind_to_parent(*argv, signal="KILL")
        process = await asyncio.create_subprocess_exec(*bound, env=environment, stdout=output, stderr=output)
    try:
        yield
    finally:
        process.kill()
        await process.wait()


async def _wait_for_port(port: int, work_dir: Path) -> None:
    async with asyncio.timeout(WITHIN_S):
        while True:
            try:
                _, writer = await asyncio.open_connection("127.0.0.1", port)
            except OSError:
                await asyncio.sleep(0.02)
                continue
            writer.close()
            return
