"""Whether an ingress controller has accepted a domain, and why not.

See https://kubernetes.io/docs/concepts/services-networking/ingress/#ingress-class.
"""

from collections.abc import Sequence

from iarnet.models.domains import Domain, IngressStatus
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.api_errors import PermissionMissing
from iarnet.providers.kubernetes.cluster import Cluster, format_describe_command
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.traffic_manifests import name_ingress, name_tls_secret


async def describe_ingresses(cluster: Cluster, domains: Sequence[Domain]) -> dict[str, IngressStatus]:
    """Return the status of each domain that has an Ingress, by host. Only a pending one costs a request.

    Raises:
        ProviderUnavailable: The cluster is unreachable.
    """
    watch, names = await cluster.watch(kinds.INGRESS), cluster.names
    found = {d: each for d in domains if (each := watch.get(names.namespace(d.app), name_ingress(names, d)))}
    classes = None if all(map(_list_addresses, found.values())) else await _list_classes(cluster)
    statuses = {}
    for domain, ingress in found.items():
        addresses = _list_addresses(ingress)
        problem = "" if addresses else _explain_missing_class(cluster.provider_id, ingress, classes)
        certificate = {
            "kind": "Certificate",
            "metadata": ingress["metadata"] | {"name": name_tls_secret(names, domain)},
        }
        statuses[domain.host] = IngressStatus(
            addresses=addresses,
            problem=problem,
            reason="" if addresses or problem else _explain_missing_status(ingress, classes),
            certificate_hint=f"Check `{format_describe_command(certificate)}`.",
        )
    return statuses


def _list_addresses(ingress: Object) -> tuple[str, ...]:
    entries = ingress.get("status", {}).get("loadBalancer", {}).get("ingress") or ()
    return tuple(address for entry in entries if (address := entry.get("hostname") or entry.get("ip")))


async def _list_classes(cluster: Cluster) -> list[str] | None:
    try:
        return sorted(each["metadata"]["name"] for each in await cluster.client.list(kinds.INGRESS_CLASS))
    except PermissionMissing:
        return None


def _explain_missing_class(provider_id: str, ingress: Object, classes: Sequence[str] | None) -> str:
    """Return why no controller is responsible. The API server fills in the default class of a new Ingress."""
    wanted = ingress["spec"].get("ingressClassName")
    if classes is None or wanted in classes:
        return ""
    if not classes:
        return f"Cluster {provider_id} has no IngressClass. Install an ingress controller, such as Traefik."
    problem = f"has no IngressClass {wanted}" if wanted else "had no default IngressClass when the domain was added"
    return f"Cluster {provider_id} {problem}. Set the provider's `ingress_class` to one of: {', '.join(classes)}."


def _explain_missing_status(ingress: Object, classes: Sequence[str] | None) -> str:
    wanted = ingress["spec"].get("ingressClassName")
    subject = f"The controller of IngressClass {wanted}" if wanted else "The cluster's ingress controller"
    step = "Check that it runs and publishes the status of Ingresses"
    step += ", and that the provider's `ingress_class` names its class" if classes is None else ""
    return f"{subject} has not given the Ingress an address. {step}: `{format_describe_command(ingress)}`."
