"""The xDS server that configures Envoy: the incremental Aggregated Discovery Service (ADS) on a Unix socket."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import grpc
import structlog
from envoy.service.discovery.v3.discovery_pb2 import DeltaDiscoveryRequest, DeltaDiscoveryResponse

from iarnet.errors import GatewayRefused, GatewayUnavailable, PrerequisiteMissing
from iarnet.traffic.gateway.envoy.config.resources import XdsResources
from iarnet.traffic.gateway.envoy.xds.delta_stream import (
    DeltaXdsStream,
    SerializedResources,
    XdsResourceBatch,
    app_of_xds_resource,
    matches_xds_version,
    serialize_xds_resources,
)
from iarnet.traffic.gateway.envoy.xds.response_queue import XdsResponseQueue

_SERVICE = "envoy.service.discovery.v3.AggregatedDiscoveryService"
_METHOD = "DeltaAggregatedResources"
# A reconnecting Envoy lists all its resources in a single message.
_GRPC_OPTIONS = (("grpc.max_receive_message_length", -1), ("grpc.max_send_message_length", -1))
_MAX_NAMES_IN_ERROR = 5
# Rejected resources are retried, because a port that was in use may have become free.
_RETRY_INTERVAL_S = 30.0

log = structlog.get_logger()


@dataclass
class _AppState:
    """The server's state for one app.

    Attributes:
        desired: The resources that Envoy should have.
        last_good: The resources that Envoy last accepted.
        skip_rejected: See `AdsServer.put`.
        rejection: The reason why `desired` was rolled back to `last_good`.
        rejected_resources: The reason why each skipped resource was rejected, by type URL and name.
        in_sync: Set while Envoy has the desired resources.
    """

    desired: SerializedResources
    last_good: SerializedResources
    skip_rejected: bool = False
    rejection: GatewayRefused | None = None
    rejected_resources: dict[tuple[str, str], str] = field(default_factory=dict)
    in_sync: asyncio.Event = field(default_factory=asyncio.Event)


class AdsServer:
    """An ADS server that holds each app's desired resources and streams them to the most recently connected Envoy.

    The cost of an update depends only on the app that changed. Envoy's resources of any app that was not `put` before
    `start` are removed.
    """

    def __init__(self) -> None:
        self._apps: dict[str, _AppState] = {}
        self._server: grpc.aio.Server | None = None
        self._stream: DeltaXdsStream | None = None
        self._previous_stream: DeltaXdsStream | None = None
        self._out_of_sync: set[str] = set()
        self._upgrade_candidates: set[str] = set()
        self._responses = XdsResponseQueue(DeltaXdsStream(), self._enqueue_updates)

    async def start(self, path: Path) -> None:
        """Listen on the Unix socket `path`. Raises `PrerequisiteMissing`.

        Resources that were put earlier count as accepted: if Envoy rejects one, it is skipped rather than rolled
        back.
        """
        self._server = grpc.aio.server(options=_GRPC_OPTIONS)
        handler = grpc.stream_stream_rpc_method_handler(
            self._serve_stream, DeltaDiscoveryRequest.FromString, DeltaDiscoveryResponse.SerializeToString
        )
        self._server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler(_SERVICE, {_METHOD: handler}),))
        try:
            self._server.add_insecure_port(f"unix:{path}")
        except RuntimeError as error:
            raise PrerequisiteMissing(f"Cannot listen on {path}: {error}", where=str(path)) from error
        await self._server.start()

    async def stop(self) -> None:
        """Stop the server. Envoy keeps its current configuration."""
        if self._server is not None:
            await self._server.stop(grace=None)
            self._server = None

    def put(self, app: str, resources: XdsResources, *, skip_rejected: bool = False) -> None:
        """Replace an app's resources; an empty set removes the app. Resource names must start with `<app>/`.

        If Envoy rejects a resource, the app is rolled back to its last accepted resources. With `skip_rejected`, the
        resource is skipped and retried later instead.
        """
        state = self._apps.get(app)
        desired = serialize_xds_resources(resources, state.desired if state else None)
        if foreign := [name for by_name in desired.values() for name in by_name if app_of_xds_resource(name) != app]:
            raise ValueError(f"resources do not belong to app {app}: {foreign}")
        if state is None:
            state = self._apps[app] = _AppState(desired, {})
        self._out_of_sync.add(app)
        state.desired, state.rejection, state.skip_rejected, state.rejected_resources = (
            desired,
            None,
            skip_rejected,
            {},
        )
        if self._server is None:
            state.last_good = desired
        state.in_sync.clear()
        if self._stream is not None:
            self._stream.retry_skipped(app)
            self._responses.mark_dirty([app])

    def rejected_resources(self, app: str) -> Mapping[tuple[str, str], str]:
        """Return the reason why each of the app's skipped resources was rejected, by type URL and name."""
        return state.rejected_resources if (state := self._apps.get(app)) else {}

    async def wait_until_applied(self, app: str, timeout_s: float) -> None:
        """Wait until Envoy has accepted the app's latest resources, including endpoints and routes.

        Skipped resources don't raise an error; see `rejected_resources`.

        Raises:
            GatewayRefused: Envoy rejected the update and keeps the last accepted resources.
            GatewayUnavailable: Envoy did not respond in time.
        """
        state = self._apps.get(app)
        if state is None:
            return
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while not state.in_sync.is_set():  # a new connection can clear it before this task wakes up
                    await state.in_sync.wait()
        if state.rejection is not None:
            raise state.rejection
        if not state.in_sync.is_set():
            raise self._timeout_error(app, state, timeout_s)

    async def _serve_stream(self, requests: AsyncIterator[Any], _: object) -> AsyncIterator[Any]:
        """Serve one connection.

        The newest one wins, because the death of a previous Envoy may not have been noticed.
        """
        stream = self._stream = DeltaXdsStream(self._previous_stream)
        self._previous_stream = stream
        responses = self._responses = XdsResponseQueue(stream, self._enqueue_updates)
        self._out_of_sync, self._upgrade_candidates = set(self._apps), set()
        for state in self._apps.values():
            state.in_sync.clear()
        receiver = asyncio.create_task(self._receive(requests, stream, responses))
        try:
            while (response := await responses.get()) is not None:
                yield response
            await receiver
        finally:
            receiver.cancel()
            if self._stream is stream:
                self._stream = None

    async def _receive(
        self, requests: AsyncIterator[Any], stream: DeltaXdsStream, responses: XdsResponseQueue
    ) -> None:
        try:
            async for request in requests:
                if self._stream is not stream:
                    break
                self._handle_request(request, stream)
        finally:
            responses.put(None)

    def _handle_request(self, request: DeltaDiscoveryRequest, stream: DeltaXdsStream) -> None:
        is_initial = stream.is_initial_request(request)
        result = stream.handle_request(request)
        if is_initial:
            self._responses.put(stream.empty_response(request.type_url))
        if result.rejected is not None:
            self._handle_rejection(result.rejected, result.reason, stream)
        self._responses.mark_dirty(stream.apps | self._apps.keys() if is_initial else result.apps)

    def _enqueue_updates(self, app: str) -> None:
        stream, state = self._stream, self._apps.get(app)
        if stream is None:
            return
        desired = state.desired if state else {}
        while response := stream.next_response(app, desired):
            self._responses.put(response)
        if stream.is_in_sync(app, desired):
            self._mark_in_sync(app, state, stream)
            self._upgrade_clusters(stream)

    def _upgrade_clusters(self, stream: DeltaXdsStream) -> None:
        """Upgrade clusters to their full form once all apps are in sync.

        Upgrading earlier could delay other apps: Envoy may accept nothing else until it has health-checked all
        endpoints or timed out.
        """
        if self._out_of_sync:
            return
        apps, self._upgrade_candidates = self._upgrade_candidates, set()
        for app in apps & self._apps.keys():
            desired = self._apps[app].desired
            response = stream.upgrade_clusters(app, desired)
            while response:
                self._responses.put(response)
                response = stream.next_response(app, desired)

    def _mark_in_sync(self, app: str, state: _AppState | None, stream: DeltaXdsStream) -> None:
        self._out_of_sync.discard(app)
        self._upgrade_candidates.add(app)
        if state is not None:
            skipped = stream.skipped_resources(app)
            state.rejected_resources = {
                key: cause for key, cause in state.rejected_resources.items() if key in skipped
            }
            state.last_good = state.desired
            state.in_sync.set()
        if state is None or not (state.rejection or any(state.desired.values())):
            self._apps.pop(app, None)
            stream.remove_app(app)

    def _handle_rejection(self, batch: XdsResourceBatch, reason: str, stream: DeltaXdsStream) -> None:
        """Roll back to the last accepted resources.

        A resource that was among those is skipped for a while instead.
        """
        state = self._apps.get(batch.app)
        name = next(iter(batch.versions), batch.app)
        cause = _extract_cause(name, reason)
        log.warning("Envoy rejected a configuration", app=batch.app, where=name, reason=reason)
        if batch.is_upgrade:
            return  # the cluster stays in its initial form
        if state is None or state.skip_rejected or _was_accepted(batch, state.last_good):
            if state:
                state.rejected_resources[batch.type, name] = cause
            stream.skip_rejected_batch(batch)
            asyncio.get_running_loop().call_later(_RETRY_INTERVAL_S, self._retry_skipped, batch.app, stream)
        else:
            state.rejection = state.rejection or GatewayRefused(
                f"Envoy rejected {name}: {cause}",
                where=name,
                hint="The previous configuration is still active. Fix the reported problem and try again.",
            )
            state.desired = state.last_good

    def _retry_skipped(self, app: str, stream: DeltaXdsStream) -> None:
        if self._stream is stream:
            stream.retry_skipped(app)
            self._responses.mark_dirty([app])

    def _timeout_error(self, app: str, state: _AppState, timeout_s: float) -> GatewayUnavailable:
        if self._stream is None:
            return GatewayUnavailable("Envoy is not connected.", where=app, hint="Check Envoy's log, then try again.")
        missing = ", ".join(self._stream.pending_names(app, state.desired)[:_MAX_NAMES_IN_ERROR])
        return GatewayUnavailable(
            f"Envoy did not apply {missing or 'the configuration'} within {timeout_s:g} s.", where=app
        )


def _was_accepted(batch: XdsResourceBatch, last_good: SerializedResources) -> bool:
    by_name = last_good.get(batch.type, {})
    return all(
        matches_xds_version(by_name[name], v) if name in by_name else v is None for name, v in batch.versions.items()
    )


def _extract_cause(name: str, reason: str) -> str:
    """Extract the cause from Envoy's error detail, which may start with a dump of the rejected resource."""
    last = reason.strip().rpartition("\n")[2].removeprefix(": ")
    if " | caused by " in last:
        return last.rpartition(" | caused by ")[2].removesuffix(")")
    return last.rpartition(f"{name}: ")[2]
