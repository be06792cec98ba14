"""The state machine of one incremental (delta) xDS stream: which resources Envoy has, and what to send next.

A response carries resources of one type and one app; queued responses are merged. If Envoy rejects a merged response,
its contents are resent separately, first by app and then by resource, to isolate the invalid one.

An app's clusters and endpoints are sent first. Once Envoy accepts them, its listeners and routes follow, and finally
unused resources are removed. A new cluster is first sent in an initial form without its health check and upgraded at
the end: Envoy warms a health-checked cluster until all its endpoints have been checked, and accepts no other cluster
in the meantime. A cluster that selects a role has no such form, because it would send writes to any instance.

Protocol: https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol
"""

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Any, NamedTuple

from envoy.config.cluster.v3.cluster_pb2 import Cluster
from envoy.service.discovery.v3.discovery_pb2 import DeltaDiscoveryRequest, DeltaDiscoveryResponse
from google.protobuf.message import Message

from iarnet.traffic.gateway.envoy.config.resources import (
    CLUSTER_TYPE,
    ENDPOINTS_TYPE,
    LISTENER_TYPE,
    ROUTES_TYPE,
    SECRET_TYPE,
    XdsResources,
)
from iarnet.traffic.gateway.envoy.config.role_clusters import is_role_cluster

# The types within a step are sent without waiting, because Envoy accepts a cluster only once it has its endpoints.
_STEPS = ((CLUSTER_TYPE, ENDPOINTS_TYPE), (LISTENER_TYPE, ROUTES_TYPE, SECRET_TYPE))
_TYPES = tuple(t for step in _STEPS for t in step)
# Envoy subscribes to all clusters and listeners, then by name to the endpoints, routes and secrets they refer to.
_WILDCARD_TYPES = (CLUSTER_TYPE, LISTENER_TYPE)
_DEPENDENT_TYPES = {CLUSTER_TYPE: (ENDPOINTS_TYPE,), LISTENER_TYPE: (ROUTES_TYPE, SECRET_TYPE)}
_UNKNOWN_VERSION = ""
# Many small responses take Envoy twice as long as a few large ones. Beyond this size the gain is only a tenth, and
# Envoy never releases the memory it needs to parse a response.
_MAX_MERGED_BATCHES = 16


class SerializedXdsResource(NamedTuple):
    """A serialized xDS resource.

    `version` is a digest of its content. `initial` is the form to send first if Envoy does not have the resource yet.
    """

    version: str
    body: bytes
    source: Message | None = None
    initial: "SerializedXdsResource | None" = None


SerializedResources = Mapping[str, Mapping[str, SerializedXdsResource]]
"""Serialized resources by type URL and name.

A name starts with `<app>/`. A resource that a listener refers to has the listener's name, optionally followed by
`#<suffix>`.
"""


def serialize_xds_resources(
    resources: XdsResources, before: SerializedResources | None = None
) -> SerializedResources:
    """Serialize resources, reusing the entries of `before` that were built from the same message object."""
    known = {id(item.source): item for by_name in (before or {}).values() for item in by_name.values()}
    return {
        t: {name: known.get(id(message)) or _serialize(message) for name, message in by_name.items()}
        for t, by_name in resources.items()
    }


def app_of_xds_resource(name: str) -> str:
    """Return the app that a resource name belongs to."""
    return name.partition("/")[0]


@dataclass
class XdsResourceBatch:
    """Resources of one app and type that were sent together.

    `versions` maps each name to its version; None is a removal.

    `is_upgrade` marks a batch that upgrades clusters from their initial form. Nothing waits for its acknowledgment.
    """

    app: str
    type: str
    versions: dict[str, str | None]
    is_upgrade: bool = False


class XdsRequestResult(NamedTuple):
    """The outcome of an xDS request: the apps that may have updates due, and any batch that Envoy rejected."""

    apps: set[str]
    rejected: XdsResourceBatch | None = None
    reason: str = ""


@dataclass
class _AppStreamState:
    """One app's state on the stream.

    Attributes:
        acked: The versions that Envoy has, by type and name; unknown after a rejection.
        in_flight: The unacknowledged batch of each type.
        warming: New or updated clusters, which wait for their endpoints even if Envoy received them before.
        skipped: Rejected resources that are not resent for now.
        upgrade: The unacknowledged batch of clusters in their full form.
        suspects: Resources that were rejected together and are resent one by one.
    """

    acked: dict[str, dict[str, str]] = field(default_factory=lambda: {t: {} for t in _TYPES})
    in_flight: dict[str, XdsResourceBatch] = field(default_factory=dict)
    warming: set[str] = field(default_factory=set)
    skipped: set[tuple[str, str]] = field(default_factory=set)
    upgrade: XdsResourceBatch | None = None
    suspects: set[tuple[str, str]] = field(default_factory=set)


class DeltaXdsStream:
    """The state of one delta xDS stream.

    No I/O: `handle_request` consumes requests, `next_response` produces responses.
    """

    def __init__(self, previous: "DeltaXdsStream | None" = None) -> None:
        """Create the state.

        `previous` is the interrupted stream, whose clusters may still be waiting for endpoints.
        """
        self._initialized_types: set[str] = set()
        self._subscriptions: dict[str, set[str]] = {t: set() for types in _DEPENDENT_TYPES.values() for t in types}
        self._app_states: dict[str, _AppStreamState] = {}
        self._batches_by_nonce: dict[str, list[XdsResourceBatch]] = {}
        self._suspect_apps: set[str] = set()
        self._nonce = 0
        for batch in (b for batches in previous._batches_by_nonce.values() for b in batches) if previous else ():
            if batch.type == CLUSTER_TYPE:
                self._app_state(batch.app).warming.update(batch.versions)

    @property
    def apps(self) -> set[str]:
        """The apps for which Envoy may have resources."""
        return set(self._app_states)

    @property
    def is_initialized(self) -> bool:
        """Whether Envoy has reported the clusters and listeners it has, which it does in its first requests."""
        return self._initialized_types.issuperset(_WILDCARD_TYPES)

    def is_initial_request(self, request: DeltaDiscoveryRequest) -> bool:
        """Return whether this is the first wildcard request of its type.

        Envoy's startup blocks until it gets a response, even an empty one.
        """
        return request.type_url in _WILDCARD_TYPES and request.type_url not in self._initialized_types

    def handle_request(self, request: DeltaDiscoveryRequest) -> XdsRequestResult:
        """Process a request from Envoy: initial versions, subscription changes, and an ACK or NACK."""
        if request.type_url not in _TYPES:
            return XdsRequestResult(set())
        apps = self._record_initial_versions(request) | self._update_subscriptions(request)
        batches = self._batches_by_nonce.pop(request.response_nonce, [])
        apps |= {batch.app for batch in batches}
        rejected = request.HasField("error_detail")
        if rejected and sum(len(batch.versions) for batch in batches) > 1:
            self._isolate(batches)
            return XdsRequestResult(apps)
        for batch in batches:
            self._acknowledge(batch, rejected=rejected)
        return (
            XdsRequestResult(apps, batches[0], str(request.error_detail.message))
            if rejected and batches
            else XdsRequestResult(apps)
        )

    def next_response(self, app: str, desired: SerializedResources) -> DeltaDiscoveryResponse | None:
        """Return the app's next response, or None if nothing can be sent until Envoy sends another request.

        Resources that Envoy subscribed to by name are sent even before it has reported its state, because it may be
        waiting for them.
        """
        state = self._app_state(app)
        for type_url, names in self._due_resources(state, desired):
            if type_url in self._subscriptions:
                names = [name for name in names if name in self._subscriptions[type_url]]
            elif not self.is_initialized:
                continue
            if names and type_url not in state.in_flight:
                by_name = {n: desired.get(type_url, {}).get(n) for n in _one_suspect_or_all(state, type_url, names)}
                return self._send(app, type_url, by_name)
        return None

    def upgrade_clusters(self, app: str, desired: SerializedResources) -> DeltaDiscoveryResponse | None:
        """Return a response that upgrades the app's clusters from their initial to their full form, if any need it.

        Call this only when no app is waiting for an update.
        """
        state = self._app_state(app)
        acked, skipped = state.acked[CLUSTER_TYPE], state.skipped
        full_forms = {
            name: item._replace(initial=None)
            for name, item in desired.get(CLUSTER_TYPE, {}).items()
            if item.initial and acked.get(name) == item.initial.version and (CLUSTER_TYPE, name) not in skipped
        }
        by_name = {name: full_forms[name] for name in _one_suspect_or_all(state, CLUSTER_TYPE, list(full_forms))}
        return self._send(app, CLUSTER_TYPE, by_name, is_upgrade=True) if by_name and not state.upgrade else None

    def try_merge(self, response: DeltaDiscoveryResponse, other: DeltaDiscoveryResponse) -> bool:
        """Merge the unsent response `other` into `response` if possible, and return whether it was merged."""
        first, second = (self._batches_by_nonce.get(each.nonce, []) for each in (response, other))
        batches = [*first, *second]
        has_suspects = any(batch.app in self._suspect_apps for batch in batches)
        if (
            response.type_url != other.type_url
            or not (first and second)
            or has_suspects
            or len(batches) > _MAX_MERGED_BATCHES
        ):
            return False
        response.resources.extend(other.resources)
        response.removed_resources.extend(other.removed_resources)
        self._batches_by_nonce[response.nonce] = batches
        del self._batches_by_nonce[other.nonce]
        return True

    def is_in_sync(self, app: str, desired: SerializedResources) -> bool:
        """Return whether Envoy has exactly the desired resources, ignoring skipped ones and pending cluster
        upgrades.
        """
        state = self._app_state(app)
        return self.is_initialized and not state.in_flight and not self._due_resources(state, desired)

    def pending_names(self, app: str, desired: SerializedResources) -> list[str]:
        """Return the names of the resources that are due next, for error messages."""
        return sorted(name for _, names in self._due_resources(self._app_state(app), desired) for name in names)

    def skip_rejected_batch(self, batch: XdsResourceBatch) -> None:
        """Stop resending a rejected batch and the resources that it refers to."""
        skipped = self._app_state(batch.app).skipped
        skipped.update(
            (t, name) for t in (batch.type, *_DEPENDENT_TYPES.get(batch.type, ())) for name in batch.versions
        )

    def skipped_resources(self, app: str) -> Set[tuple[str, str]]:
        """Return the type URL and name of each of the app's skipped resources."""
        return self._app_state(app).skipped

    def retry_skipped(self, app: str) -> None:
        """Make the app's skipped resources eligible to be sent again."""
        state = self._app_state(app)
        state.skipped.clear()
        state.suspects.clear()

    def remove_app(self, app: str) -> None:
        """Discard the app's state."""
        self._app_states.pop(app, None)

    def empty_response(self, type_url: str) -> DeltaDiscoveryResponse:
        """Return a response without resources."""
        return DeltaDiscoveryResponse(type_url=type_url, nonce=self._new_nonce())

    def _app_state(self, app: str) -> _AppStreamState:
        state = self._app_states.get(app)
        if state is None:
            state = self._app_states[app] = _AppStreamState()
        return state

    def _record_initial_versions(self, request: DeltaDiscoveryRequest) -> set[str]:
        """Record the resources that a reconnecting Envoy already has, and return their apps."""
        if request.type_url in self._initialized_types:
            return set()
        self._initialized_types.add(request.type_url)
        apps = set()
        for name, version in request.initial_resource_versions.items():
            state = self._app_state(app_of_xds_resource(name))
            if request.type_url != ENDPOINTS_TYPE or name not in state.warming:
                state.acked[request.type_url][name] = version
            apps.add(app_of_xds_resource(name))
        return apps

    def _update_subscriptions(self, request: DeltaDiscoveryRequest) -> set[str]:
        """Update the subscriptions. Subscribing to a name again means that Envoy has dropped the resource."""
        if request.type_url in _WILDCARD_TYPES:
            return set()
        subscribed = self._subscriptions[request.type_url]
        for name in (*request.resource_names_unsubscribe, *request.resource_names_subscribe):
            state = self._app_states.get(app_of_xds_resource(name))
            if state and name not in request.initial_resource_versions:
                state.acked[request.type_url].pop(name, None)
                if batch := state.in_flight.get(request.type_url):
                    batch.versions.pop(name, None)
        subscribed.difference_update(request.resource_names_unsubscribe)
        subscribed.update(request.resource_names_subscribe)
        return {app_of_xds_resource(name) for name in request.resource_names_subscribe}

    def _isolate(self, batches: Sequence[XdsResourceBatch]) -> None:
        """Mark batches that were rejected together for separate resending, to find the invalid resource."""
        for batch in batches:
            self._suspect_apps.add(batch.app)
            state = self._app_state(batch.app)
            if len(batches) == 1:
                state.suspects.update((batch.type, name) for name in batch.versions)
            if batch.is_upgrade:
                state.upgrade = None
                continue
            state.in_flight.pop(batch.type, None)
            state.acked[batch.type].update(dict.fromkeys(batch.versions, _UNKNOWN_VERSION))

    def _acknowledge(self, batch: XdsResourceBatch, *, rejected: bool) -> None:
        state = self._app_state(batch.app)
        state.suspects.difference_update((batch.type, name) for name in batch.versions)
        if not state.suspects:
            self._suspect_apps.discard(batch.app)
        acked = state.acked[batch.type]
        if batch.is_upgrade:
            state.upgrade = None
        else:
            state.in_flight.pop(batch.type, None)
        for name, version in batch.versions.items():
            if rejected and batch.is_upgrade:
                state.skipped.add((batch.type, name))
            elif rejected:
                acked[name] = _UNKNOWN_VERSION
            elif version is None:
                acked.pop(name, None)
            else:
                acked[name] = version

    def _due_resources(self, state: _AppStreamState, desired: SerializedResources) -> list[tuple[str, list[str]]]:
        """Return the resource names, by type, that the first unfinished step needs."""
        for step in _STEPS:
            due = [(t, new) for t in step if (new := _outdated_names(state, t, desired.get(t, {})))]
            if due or any(t in state.in_flight for t in step):
                return due
        for t in reversed(_WILDCARD_TYPES):
            if removed := [n for n in state.acked[t] if n not in desired.get(t, {}) and (t, n) not in state.skipped]:
                return [(t, removed)]
        return []

    def _send(
        self,
        app: str,
        type_url: str,
        by_name: Mapping[str, SerializedXdsResource | None],
        *,
        is_upgrade: bool = False,
    ) -> DeltaDiscoveryResponse:
        state = self._app_state(app)
        acked = state.acked[type_url]
        by_name = {
            n: item.initial if item and item.initial and n not in acked else item for n, item in by_name.items()
        }
        if type_url == CLUSTER_TYPE:
            new = {name for name, item in by_name.items() if item}
            state.warming = (state.warming - by_name.keys()) | new
            _drop(state.acked[ENDPOINTS_TYPE], new)
        elif type_url == ENDPOINTS_TYPE:
            state.warming -= by_name.keys()
        versions = {name: item.version if item else None for name, item in by_name.items()}
        batch = XdsResourceBatch(app, type_url, versions, is_upgrade)
        self._batches_by_nonce[nonce := self._new_nonce()] = [batch]
        if is_upgrade:
            state.upgrade = batch
        else:
            state.in_flight[type_url] = batch
        return DeltaDiscoveryResponse(
            type_url=type_url,
            nonce=nonce,
            resources=[_resource(name, type_url, item) for name, item in by_name.items() if item],
            removed_resources=[name for name, item in by_name.items() if not item],
        )

    def _new_nonce(self) -> str:
        self._nonce += 1
        return str(self._nonce)


def _serialize(message: Message) -> SerializedXdsResource:
    body = message.SerializeToString(deterministic=True)
    return SerializedXdsResource(sha256(body).hexdigest()[:16], body, message, _initial_form(message))


def _initial_form(message: Message) -> SerializedXdsResource | None:
    if not (isinstance(message, Cluster) and message.health_checks) or is_role_cluster(message.name):
        return None
    initial = Cluster()
    initial.CopyFrom(message)
    initial.ClearField("health_checks")
    return _serialize(initial)._replace(source=None)


def _resource(name: str, type_url: str, item: SerializedXdsResource) -> dict[str, Any]:
    return {"name": name, "version": item.version, "resource": {"type_url": type_url, "value": item.body}}


def _outdated_names(state: _AppStreamState, type_url: str, desired: Mapping[str, SerializedXdsResource]) -> list[str]:
    acked, skipped = state.acked[type_url], state.skipped
    missing = [name for name, item in desired.items() if not matches_xds_version(item, acked.get(name))]
    if not skipped:
        return missing
    return [name for name in missing if skipped.isdisjoint((type_url, n) for n in (name, _listener_name(name)))]


def _one_suspect_or_all(state: _AppStreamState, type_url: str, names: list[str]) -> list[str]:
    """Return one of the names that were rejected together, or all names if none was."""
    return [name for name in names if (type_url, name) in state.suspects][:1] or names


def _listener_name(name: str) -> str:
    return name.partition("#")[0]


def matches_xds_version(item: SerializedXdsResource, version: str | None) -> bool:
    """Return whether `version` is that of the resource's full or initial form."""
    return version == item.version or (item.initial is not None and version == item.initial.version)


def _drop(by_name: dict[str, str], names: Iterable[str]) -> None:
    for name in names:
        by_name.pop(name, None)
