"""The replicas of this node's model servers, and their checks (decision 0332)."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, aclosing, asynccontextmanager, suppress
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any

from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import IarnetError, NotFound, NotReady, ServiceError, ServiceTimeout, ServiceUnavailable
from iarnet.inference.base import EngineResponse
from iarnet.inference.servers import ModelServer, describe_managed_server, load_servers
from iarnet.models.devices import MAX_SUPPORTED_MODELS
from iarnet.models.inference import InferenceRoute, ModelReplica, ReplicaStatus, describe_distrust
from iarnet.models.managed_resource import ManagedResource, ResourceHealth
from iarnet.providers.base import Providers
from iarnet.runtime.controllers import Controller, KeyedPass
from iarnet.runtime.local_health import loop_time
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store

if TYPE_CHECKING:
    from iarnet.inference.engine_client import EngineClient

_READY_INTERVAL_S, _UNREADY_INTERVAL_S = 5.0, 2.0
_MIN_PAUSE_S = 0.25
# A server whose threads are all generating answers no check. It counts as busy while it has sent data this recently.
_BUSY_S = 60.0

_State = tuple[ReplicaStatus, str]
_READY: _State = ("ready", "")
_UNCHECKED: _State = ("starting", "It has not answered yet.")


class ReplicaPool:
    """Implements `LocalReplicas`. Each process checks the servers itself, because it has its own route to them.

    `offered` is `agent.supported_models`.

    Attributes:
        controller: Follows the store and checks the servers. It is idle while there are none.
    """

    def __init__(
        self,
        *,
        store: Store,
        secrets: SecretStore,
        providers: Providers,
        catalog: ResourceCatalog,
        clock: Clock,
        node: str,
        offered: Collection[str] = (),
    ) -> None:
        self.providers = providers
        self._store = store
        self._secrets = secrets
        self._catalog = catalog
        self._clock = clock
        self._node = node
        self._offered = offered
        self._servers: dict[str, _CheckedServer] = {}
        self._retired: set[_CheckedServer] = set()
        self._serials = count()
        self._sync_lock = asyncio.Lock()
        self.controller = Controller(
            "model-checks",
            self._reconcile,
            interval_s=_MIN_PAUSE_S,
            wake_on={"resource"},
            on_notices=self._note_changes,
            starts_at_once=True,
            close=self.aclose,
        )

    def list_replicas(self) -> Sequence[ModelReplica]:
        """Return all replicas as of their latest checks. See `LocalReplicas`."""
        return [replica for each in self._servers.values() for replica in each.list_replicas(self._node)]

    def is_offered(self, model: str) -> bool:
        """Return whether members may call a model. See `LocalReplicas`."""
        return not self._offered or model in self._offered

    def list_ready_models(self) -> tuple[str, ...]:
        """Return the sorted names of the models that have a ready replica."""
        return tuple(sorted({each.model for each in self.list_replicas() if each.status == "ready"}))

    def list_offered_models(self) -> tuple[str, ...]:
        """Return the ready models that members may call, as many as gossip carries."""
        return tuple(filter(self.is_offered, self.list_ready_models()))[:MAX_SUPPORTED_MODELS]

    def send(
        self, replica: ModelReplica, route: InferenceRoute, request: Mapping[str, Any]
    ) -> AbstractAsyncContextManager[EngineResponse]:
        """Post a request to a replica. See `LocalReplicas`."""
        return self._send(replica, route, request)

    async def refresh(self, name: str) -> None:
        """Read the servers from the store, and check one of them now."""
        await self._sync()
        self.controller.wakeup.set()
        if checked := self._servers.get(name):
            await self._check(checked)

    async def require_answer(self, resource: ManagedResource) -> None:
        """Send a request to a server that is still being prepared. See `ServerChecks`."""
        instances = await self._store.instances.list(app=resource.name)
        prepared = resource.model_copy(update={"preparation": None})
        server = describe_managed_server(prepared, instances, self.providers, self._catalog)
        async with aclosing(_CheckedServer(server, self.providers, next(self._serials))) as checked:
            await checked.check(self._secrets)
        if checked.problem:
            raise NotReady(f"{resource.model} does not answer. {checked.problem}", where=resource.name)

    async def aclose(self) -> None:
        """Close all connections."""
        servers, self._servers, self._retired = [*self._servers.values(), *self._retired], {}, set()
        await asyncio.gather(*(each.aclose() for each in servers))

    @asynccontextmanager
    async def _send(
        self, replica: ModelReplica, route: InferenceRoute, request: Mapping[str, Any]
    ) -> AsyncIterator[EngineResponse]:
        checked, model = self._servers.get(replica.server), replica.model
        if checked is None or model not in checked.models or checked.get_state(model) != _READY:
            hint = f"See `iarnet models show {model}`."
            raise ServiceUnavailable(f"The model server {replica.server} is not ready.", where=model, hint=hint)
        checked.open_requests[model] += 1
        try:
            async with checked.post(model, route, request) as response:
                yield response
        finally:
            checked.open_requests[model] -= 1
            if checked in self._retired:
                self.controller.wakeup.set()

    def _note_changes(self, notices: Collection[tuple[str, str]] | None) -> None:
        if any(kind == "app" and name in self._servers for kind, name in notices or ()):
            self.controller.wakeup.set()

    async def _reconcile(self) -> dict[str, KeyedPass]:
        await self._sync()
        for retired in [each for each in self._retired if not each.open_requests.total()]:
            await retired.aclose()
            self._retired.discard(retired)
        return {
            f"{name}/{each.serial}": partial(self._attend, each)
            for name, each in self._servers.items()
            if each.server.url
        }

    async def _sync(self) -> None:
        """Follow the store. A server that has changed or is gone keeps its open requests until they end."""
        async with self._sync_lock:
            servers = await load_servers(self._store, self.providers, self._catalog)
            previous, self._servers = self._servers, {}
            for server in servers:
                is_same = server.name in previous and previous[server.name].server == server
                self._servers[server.name] = (
                    previous.pop(server.name)
                    if is_same
                    else _CheckedServer(server, self.providers, next(self._serials))
                )
            self._retired.update(previous.values())

    async def _attend(self, checked: "_CheckedServer") -> float | None:
        if self._servers.get(checked.server.name) is not checked:
            return None
        checked.is_due.clear()
        await self._check(checked)
        with suppress(TimeoutError):
            async with asyncio.timeout(_READY_INTERVAL_S if checked.is_ready else _UNREADY_INTERVAL_S):
                await checked.is_due.wait()
        return _MIN_PAUSE_S

    async def _check(self, checked: "_CheckedServer") -> None:
        await checked.check(self._secrets)
        server = checked.server
        result = (checked.problem, () if server.model else tuple(checked.models))
        if result == checked.recorded or self._servers.get(server.name) is not checked:
            return
        health = ResourceHealth(is_healthy=not result[0], message=result[0], models=result[1], since=self._clock())

        def record(resource: ManagedResource) -> ManagedResource:
            is_same = resource.health and (resource.health.message, resource.health.models) == result
            return resource if is_same else resource.model_copy(update={"health": health})

        with suppress(NotFound):
            await self._store.resources.update(server.name, record)
        checked.recorded = result


async def open_client(stack: AsyncExitStack, server: ModelServer, providers: Providers) -> "EngineClient":
    """Return a client of a server, which `stack` closes."""
    client_class = await asyncio.to_thread(_import_client)
    return await stack.enter_async_context(client_class(server, providers))


class _CheckedServer:
    """One start of a server, with the results of its checks.

    Attributes:
        models: The server's own name for each model, by the name for clients.
        recorded: The result that was last written to the store.
    """

    def __init__(self, server: ModelServer, providers: Providers, serial: int) -> None:
        self.server = server
        self.serial = serial
        self.models = {server.model: server.engine_model} if server.model else {n: n for n in server.listed}
        self.open_requests: Counter[str] = Counter()
        self.is_due = asyncio.Event()
        self.recorded: tuple[str, tuple[str, ...]] | None = None
        self._providers = providers
        self._state: _State = _UNCHECKED if server.url else (server.status, server.message)
        self._model_states: dict[str, _State] = {}
        self._to_probe: set[str] = set()
        self._has_answered = False
        self._data_at = 0.0
        self._client: EngineClient | None = None
        self._stack = AsyncExitStack()
        self._lock = asyncio.Lock()
        self._is_closed = False

    @property
    def is_ready(self) -> bool:
        return self._state == _READY

    @property
    def problem(self) -> str:
        """Why no model of it is ready, or ""."""
        messages = [self.get_state(model)[1] for model in self.models] or [self._state[1]]
        return messages[0] if all(messages) else ""

    def get_state(self, model: str) -> _State:
        if distrust := self._find_distrust():
            return "untrusted", distrust
        return self._model_states.get(model, _READY) if self.is_ready else self._state

    def list_replicas(self, node: str) -> list[ModelReplica]:
        server, states = self.server, ((model, *self.get_state(model)) for model in self.models)
        return [
            ModelReplica(
                model=model,
                node=node,
                server=server.name,
                engine=server.engine,
                provider=server.provider,
                status=status,
                message=message,
                open_requests=self.open_requests[model],
            )
            for model, status, message in states
        ]

    @asynccontextmanager
    async def post(
        self, model: str, route: InferenceRoute, request: Mapping[str, Any]
    ) -> AsyncIterator[EngineResponse]:
        assert self._client, "a ready server has been checked"
        sent = {**request, "model": self.models[model]}
        # Ollama ignores the newer name. An attached server gets it unchanged, because some refuse the older one.
        if self.server.model and "max_completion_tokens" in sent:
            sent["max_tokens"] = sent.pop("max_completion_tokens")
        try:
            response = await self._client.post(route, sent)
        except ServiceError as error:
            self._fail(error)
            self.is_due.set()
            raise
        if response.status >= 500 or response.status == 401:
            self._to_probe.add(model)
            self.is_due.set()
        is_left = asyncio.Event()
        try:
            body = self._watch_body(self._client.read_body(response), is_left)
            yield EngineResponse(response.status, response.headers.get("Content-Type", ""), body)
        finally:
            is_left.set()
            response.close()

    async def check(self, secrets: SecretStore) -> None:
        async with self._lock:
            if self._is_closed or not self.server.url:
                return
            client = self._client = self._client or await open_client(self._stack, self.server, self._providers)
            if self._is_closed:
                await self._stack.aclose()
                return
            try:
                client.key = await secrets.get(self.server.key_secret) if self.server.key_secret else ""
                await self._check_server(client)
            except ServiceTimeout as error:
                if not (self.is_ready and self.open_requests.total() and loop_time() - self._data_at < _BUSY_S):
                    self._fail(error)
            except (ServiceError, NotFound) as error:
                self._fail(error)
            else:
                await self._probe_models(client)

    async def aclose(self) -> None:
        self._is_closed = True
        self.is_due.set()
        await self._stack.aclose()

    async def _check_server(self, client: "EngineClient") -> None:
        listed = await client.list_models()
        if not self.server.model:
            self.models = {name: name for name in listed}
        if self.is_ready:
            return
        if self.server.model:
            await client.probe(self.server.engine_model)
            self._to_probe.clear()
            self._model_states.clear()
        else:
            await client.check_key()
        self._state, self._has_answered = _READY, True

    async def _probe_models(self, client: "EngineClient") -> None:
        """Test the models whose requests have failed, until they answer. A request alone may be at fault."""
        self._to_probe &= self.models.keys()
        self._model_states = {model: state for model, state in self._model_states.items() if model in self._to_probe}
        for model in sorted(self._to_probe):
            try:
                await client.probe(self.models[model])
            except ServiceError as error:
                self._model_states[model] = "failing", f"{error.message} {error.hint}"
            else:
                self._to_probe.discard(model)
                self._model_states.pop(model, None)

    async def _watch_body(self, body: AsyncIterator[bytes], is_left: asyncio.Event) -> AsyncIterator[bytes]:
        try:
            async for chunk in body:
                self._data_at = loop_time()
                yield chunk
        except ServiceError as error:
            if not is_left.is_set():  # otherwise the caller has closed the connection
                self._fail(error)
                self.is_due.set()
            raise

    def _fail(self, error: IarnetError) -> None:
        is_starting = self.server.model and not self._has_answered and isinstance(error, ServiceUnavailable)
        self._state = "starting" if is_starting else "failing", f"{error.message} {error.hint}"

    def _find_distrust(self) -> str:
        if not self.server.instance:
            return ""
        try:
            info = self._providers.get(self.server.provider).info
        except NotFound:
            return ""  # it cannot be reached either
        return describe_distrust(info.node_name) if info.node_id and not info.trusted_with_secrets else ""


def _import_client() -> "type[EngineClient]":
    from iarnet.inference.engine_client import EngineClient

    return EngineClient
