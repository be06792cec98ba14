"""Lifecycle of the relay Envoy, which runs only while this node relays for a member or is relayed.

It is separate from the gateway because a reverse tunnel belongs to a single worker thread, and because Envoy's
reverse tunnels are alpha. Like the gateway, it outlives its node.
"""

import asyncio
import json
import socket
from collections.abc import Mapping, Sequence
from contextlib import aclosing, suppress
from pathlib import Path

from pydantic import ValidationError

from iarnet.errors import GatewayUnavailable, PortTaken
from iarnet.models.base import Value
from iarnet.models.tunnels import TunnelGateway
from iarnet.runtime.log_files import truncate_log
from iarnet.traffic.gateway.envoy.config.resources import CLUSTER_TYPE, LISTENER_TYPE
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from iarnet.traffic.gateway.tunnels import relay_config
from iarnet.traffic.gateway.tunnels.identity import load_identity, write_private_file
from iarnet.traffic.gateway.tunnels.ports import list_candidate_ports

_LISTEN_TIMEOUT_S = 5.0
_POLL_INTERVAL_S = 0.02


class RelayState(Value):
    """The configuration of the relay Envoy. It is stored, so that a restarted node leaves it as it is.

    Attributes:
        port: The port on which this node relays.
        clients: The key hashes of the gateways for which this node relays, by node ID.
        gateway_port: The port of the local gateway's tunnel listener.
        relays: The relays through which the local gateway is reached, by node ID. Each has one address.
    """

    port: int = 0
    clients: dict[str, str] = {}
    gateway_port: int = 0
    relays: dict[str, TunnelGateway] = {}


class RelayEnvoy:
    """Runs the relay Envoy in `directory`. Its methods must not run concurrently.

    `gateway_key` is the local gateway's key file. `port` is the port to relay on, or 0 for the first free one.
    """

    def __init__(self, directory: Path, gateway_key: Path, *, binary: str = "", port: int = 0) -> None:
        self._paths = prepare_envoy_paths(directory)
        self._gateway_key = gateway_key
        self._binary = binary
        self._configured_port = port
        self._state_file = directory / "state.json"
        self.state = RelayState()
        with suppress(OSError, ValidationError):  # members register again within seconds
            self.state = RelayState.model_validate_json(self._state_file.read_bytes())

    @property
    def key_hash(self) -> str:
        """The hash of the key with which this node relays. Raises `InvalidConfig`."""
        return load_identity(self._paths.directory / "relay.pem").key_hash

    async def set_clients(self, clients: Mapping[str, str]) -> None:
        """Relay for exactly these gateways, and return once the port is open.

        Raises:
            PortTaken: No port is free.
            GatewayUnavailable: Envoy did not open the port.
            PrerequisiteMissing: Envoy can't be started.
        """
        port = self.state.port
        if clients and not (await self._is_listening() and self._configured_port in (0, port)):
            port = self._find_free_port()
        await self._apply(self.state.model_copy(update={"port": port, "clients": dict(clients)}))
        if clients:
            await self._wait_until_listening()

    async def set_relays(self, gateway_port: int, relays: Mapping[str, TunnelGateway]) -> None:
        """Keep a reverse tunnel to exactly these relays, and restart Envoy if it has exited. Raises `IarnetError`."""
        await self._apply(self.state.model_copy(update={"gateway_port": gateway_port, "relays": dict(relays)}))

    async def _apply(self, state: RelayState) -> None:
        if state != self.state:
            write_private_file(self._state_file, state.model_dump_json().encode())
            self.state = state
        if not (state.clients or state.relays):
            await local.stop_envoy(self._paths)
            return
        await asyncio.to_thread(self._write_resources, state)
        bootstrap = relay_config.build_relay_bootstrap(self._paths)
        await local.start_envoy(self._paths, binary=self._binary, concurrency=1, bootstrap=bootstrap)
        truncate_log(self._paths.log)

    def _write_resources(self, state: RelayState) -> None:
        sides: list[Sequence[list[relay_config.Json]]] = []
        if state.clients:
            identity = load_identity(self._paths.directory / "relay.pem")
            sides.append(relay_config.build_accepting_side(state.port, identity, state.clients.values()))
        if state.relays:
            relays = [relay for _, relay in sorted(state.relays.items())]
            sides.append(
                relay_config.build_dialing_side(state.gateway_port, load_identity(self._gateway_key), relays)
            )
        files = relay_config.get_resource_files(self._paths)
        for index, kind in enumerate((CLUSTER_TYPE, LISTENER_TYPE)):
            data = json.dumps({"resources": [{"@type": kind, **each} for side in sides for each in side[index]]})
            if not files[index].exists() or files[index].read_text() != data:
                write_private_file(files[index], data.encode())

    def _find_free_port(self) -> int:
        for port in list_candidate_ports(self._configured_port, self.state.port, from_end=True):
            with suppress(OSError), socket.create_server(("0.0.0.0", port)):
                return port
        raise PortTaken(
            "No port is free to relay traffic for a member behind NAT.",
            where="gateway.relay_port",
            hint="Free the port, or set gateway.relay_port to another port.",
        )

    async def _is_listening(self) -> bool:
        async with aclosing(EnvoyAdminClient(self._paths.admin)) as admin:
            with suppress(GatewayUnavailable):
                return f"{relay_config.RELAY_LISTENER}::0.0.0.0:{self.state.port}" in await admin.list_listeners()
        return False

    async def _wait_until_listening(self) -> None:
        try:
            async with asyncio.timeout(_LISTEN_TIMEOUT_S):
                while not await self._is_listening():  # noqa: ASYNC110 - polls another process
                    await asyncio.sleep(_POLL_INTERVAL_S)
        except TimeoutError:
            await local.stop_envoy(self._paths)  # a running Envoy would not try the same file again
            raise GatewayUnavailable(
                f"The relay did not open port {self.state.port}.", where=str(self._paths.log), hint="See that log."
            ) from None
