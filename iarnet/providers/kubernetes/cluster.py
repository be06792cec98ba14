"""One installation's view of a cluster: its own objects, and writes that never touch any others."""

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import AlreadyExists, SpecMismatch
from iarnet.models.egress import DEFAULT_EGRESS, EgressSettings
from iarnet.providers.kubernetes.cache import Watch, WatchCache
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.egress_rules import build_default_egress
from iarnet.providers.kubernetes.kinds import Kind, Object, get_kind
from iarnet.providers.kubernetes.names import APP_LABEL, KubernetesNames


class Cluster:
    """The client, watch cache, names and options that all parts of a provider share."""

    def __init__(
        self,
        client: KubernetesClient,
        owner: str,
        options: KubernetesOptions,
        egress: EgressSettings = DEFAULT_EGRESS,
    ) -> None:
        self.client = client
        self.cache = WatchCache(client)
        self.options = options
        self.egress = egress
        self.default_egress = build_default_egress(egress) if options.network_policies else []
        """Policies add up, so these rules would open a namespace that others have closed. The option consents."""
        self.names = KubernetesNames(owner, options.shared_namespace)
        self.provider_id = client.provider_id

    async def watch(self, kind: Kind) -> Watch:
        """Return the watch of the owner's objects of a kind, in all namespaces that it uses."""
        return await self.cache.watch(kind, self.names.shared_namespace or None, labels=self.names.selector())

    async def create_owned(self, manifest: Object) -> Object:
        """Create an object unless the owner has one with its name, and return the one that exists.

        Unlike server-side apply, creation cannot take over an object that someone else creates at the same time.

        Raises:
            SpecMismatch: An object without the owner's label, or of another application, has the name.
        """
        try:
            return await self.client.create(manifest)
        except AlreadyExists:
            return await self._get_existing(manifest) or await self.client.create(manifest)

    async def apply_owned(self, manifest: Object) -> Object:
        """Create or update an object by server-side apply. Raises `SpecMismatch` as `create_owned` does."""
        metadata, existing = manifest["metadata"], await self._get_existing(manifest)
        if existing and _has_other_owners(existing, manifest):
            # It belongs to a removed controller of the same name, so the garbage collector may delete it at any time.
            await self.delete(existing)
            existing = None
        precondition = {"uid": existing["metadata"]["uid"]} if existing else {}
        return await self.client.apply(manifest | {"metadata": metadata | precondition})

    async def delete_owned(self, kind: Kind, namespace: str | None, name: str) -> None:
        """Start deleting an object if it exists. Raises `SpecMismatch` if it is not the owner's."""
        if existing := await self.get_owned(kind, namespace, name):
            await self.delete(existing)

    async def get_owned(self, kind: Kind, namespace: str | None, name: str) -> Object | None:
        """Read an object from the server, or return None. Raises `SpecMismatch` if it is not the owner's."""
        found = await self.client.get(kind, namespace, name)
        if found is not None and not self.names.owns(found):
            raise self.build_foreign_error(found)
        return found

    async def delete(self, found: Object) -> None:
        """Start deleting exactly this object. Raises `Conflict` if another one has taken its name."""
        metadata = found["metadata"]
        await self.client.delete(get_kind(found), metadata.get("namespace"), metadata["name"], uid=metadata["uid"])

    def build_foreign_error(self, found: Object, needed_by: str = "") -> SpecMismatch:
        """Return the error for an object that has a name which IARNet needs, but not the owner's label."""
        subject = f"{needed_by} needs the name of {found['kind']}" if needed_by else found["kind"]
        which = ", which" if needed_by else ""
        return SpecMismatch(
            f"{subject} {found['metadata']['name']}{which} already exists and is not managed by this node.",
            where=f"provider {self.provider_id}",
            hint=f"It was left unchanged. Check it with `{format_describe_command(found)}`, and delete it if unused.",
        )

    async def aclose(self) -> None:
        """Stop all watches and close all connections."""
        await self.cache.aclose()
        await self.client.aclose()

    async def _get_existing(self, manifest: Object) -> Object | None:
        metadata = manifest["metadata"]
        found = await self.get_owned(get_kind(manifest), metadata.get("namespace"), metadata["name"])
        if found and not self.names.belongs_to(found, (metadata.get("labels") or {}).get(APP_LABEL, "")):
            raise SpecMismatch(
                f"{found['kind']} {metadata['name']} already exists and belongs to another application.",
                where=f"provider {self.provider_id}",
                hint="It was left unchanged. Rename the component or volume, or import under another name.",
            )
        return found


def format_describe_command(found: Object) -> str:
    """Return the `kubectl` command that shows an object and its events."""
    metadata = found["metadata"]
    namespace = f" -n {metadata['namespace']}" if metadata.get("namespace") else ""
    return f"kubectl describe {found['kind'].lower()} {metadata['name']}{namespace}"


def is_terminating(found: Object) -> bool:
    """Return whether an object's deletion has started."""
    return "deletionTimestamp" in found["metadata"]


def is_load_balancer(found: Object) -> bool:
    """Return whether an object is a Service of type LoadBalancer whose deletion has not started."""
    return found.get("spec", {}).get("type") == "LoadBalancer" and not is_terminating(found)


def get_condition(found: Object, name: str) -> Object:
    """Return one of the conditions in an object's status, or an empty dictionary."""
    conditions = found.get("status", {}).get("conditions") or ()
    return next((condition for condition in conditions if condition["type"] == name), {})


def _has_other_owners(existing: Object, manifest: Object) -> bool:
    old, new = ({ref["uid"] for ref in o["metadata"].get("ownerReferences") or ()} for o in (existing, manifest))
    return bool(old and new) and old.isdisjoint(new)
