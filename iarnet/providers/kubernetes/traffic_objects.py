"""The objects in a cluster that carry traffic. They are read from watches, and written only if they differ."""

import asyncio
import hashlib
import json
from collections import defaultdict
from collections.abc import Awaitable, Iterable, Sequence

from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cache import Watch
from iarnet.providers.kubernetes.cluster import Cluster, is_terminating
from iarnet.providers.kubernetes.kinds import Kind, Object
from iarnet.providers.kubernetes.names import APP_LABEL, SEED_ANNOTATION, TRAFFIC_LABEL

_KINDS = (kinds.SERVICE, kinds.NETWORK_POLICY, kinds.POD_DISRUPTION_BUDGET, kinds.INGRESS, kinds.SECRET)
_HASH_ANNOTATION = "iarnet.manifest-hash"
_DELETION_TIMEOUT_S = 60.0


class TrafficObjects:
    """The objects that one provider's gateway manages. Get them with `watch_traffic_objects`."""

    def __init__(self, cluster: Cluster, watches: Iterable[Watch]) -> None:
        self._cluster = cluster
        self._watches = {watch.kind.name: watch for watch in watches}

    def get(self, kind: Kind, app: str, name: str) -> Object | None:
        """Return one of an application's objects, or None."""
        return self._watches[kind.name].get(self._cluster.names.namespace(app), name)

    def list_all(self, app: str = "") -> list[Object]:
        """Return the objects of an application, or of all."""
        labels = self._cluster.names.selector(app) | {TRAFFIC_LABEL: self._cluster.provider_id}
        return [found for watch in self._watches.values() for found in watch.list(labels=labels)]

    def list_versions(self) -> dict[str, frozenset[tuple[str, str]]]:
        """Return the UIDs and resource versions of each application's objects."""
        versions: dict[str, set[tuple[str, str]]] = defaultdict(set)
        for metadata in (found["metadata"] for found in self.list_all()):
            versions[metadata["labels"].get(APP_LABEL, "")].add((metadata["uid"], metadata["resourceVersion"]))
        return {app: frozenset(each) for app, each in versions.items() if app}

    async def delete_obsolete(self, app: str, manifests: Sequence[Object]) -> None:
        """Delete the application's objects that are not among `manifests`, or that are in the way of one."""
        wanted = {_get_key(manifest): manifest for manifest in manifests}
        node_ports = {port: key for key, manifest in wanted.items() for port in _list_node_ports(manifest)}

        def is_obsolete(found: Object) -> bool:
            key = _get_key(found)
            if key not in wanted or _is_headless(found) != _is_headless(wanted[key]):
                return True
            return any(node_ports.get(port, key) != key for port in _list_node_ports(found))

        obsolete = (found for found in self.list_all(app) if is_obsolete(found) and not is_terminating(found))
        await _await_all(map(self._cluster.delete, obsolete))

    async def apply(self, manifests: Iterable[Object]) -> None:
        """Create or update the objects that differ from their manifests.

        Raises:
            SpecMismatch: An object without the owner's label has one of the names.
            TimeoutError: A previous object with one of the names is still being deleted.
        """
        await _await_all(map(self._apply_one, manifests))

    async def _apply_one(self, manifest: Object) -> None:
        watch, metadata = self._watches[manifest["kind"]], manifest["metadata"]

        def find() -> Object | None:
            return watch.get(metadata["namespace"], metadata["name"])

        # A finalizer keeps a Service until its load balancer is gone.
        await watch.wait_for(lambda: not ((found := find()) and is_terminating(found)), timeout_s=_DELETION_TIMEOUT_S)
        if SEED_ANNOTATION in metadata.get("annotations", {}):
            if not find():
                await self._cluster.create_owned(manifest)
            return
        manifest = _add_hash(manifest)
        if (existing := find()) and _contains(existing, manifest):
            return
        if existing and "clusterIP" in manifest.get("spec", {}):
            manifest["spec"] = manifest["spec"] | {"clusterIP": existing["spec"]["clusterIP"]}  # immutable
        await self._cluster.apply_owned(manifest)


async def watch_traffic_objects(cluster: Cluster) -> TrafficObjects:
    """Return the objects once their watches are current. Only the first call costs requests."""
    return TrafficObjects(cluster, await asyncio.gather(*map(cluster.watch, _KINDS)))


async def _await_all(requests: Iterable[Awaitable[None]]) -> None:
    """Raise the first error only after all requests have ended, so that none of them overtakes a later cleanup."""
    for result in await asyncio.gather(*requests, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result


def _add_hash(manifest: Object) -> Object:
    """Annotate a manifest with its hash, which reveals fields that were removed since it was last applied."""
    spec = {key: value for key, value in manifest.get("spec", {}).items() if key != "clusterIP"}
    digest = hashlib.sha256(json.dumps(manifest | {"spec": spec}, sort_keys=True).encode()).hexdigest()[:16]
    annotations = manifest["metadata"].get("annotations", {}) | {_HASH_ANNOTATION: digest}
    return manifest | {"metadata": manifest["metadata"] | {"annotations": annotations}}


def _contains(found: object, wanted: object) -> bool:
    """Return whether an object has all fields of a manifest. The API server adds defaults to them."""
    if isinstance(wanted, dict):
        return isinstance(found, dict) and all(_contains(found.get(key), value) for key, value in wanted.items())
    if isinstance(wanted, list):
        return isinstance(found, list) and len(found) >= len(wanted) and all(map(_contains, found, wanted))
    return found == wanted


def _get_key(found: Object) -> tuple[str, str]:
    return found["kind"], found["metadata"]["name"]


def _is_headless(found: Object) -> bool:
    return bool(found.get("spec", {}).get("clusterIP") == "None")


def _list_node_ports(found: Object) -> list[int]:
    return [port["nodePort"] for port in found.get("spec", {}).get("ports") or () if "nodePort" in port]
