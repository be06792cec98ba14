"""The name of a gang's member in cluster DNS. Pure."""

from iarnet.models.gang import GangNetwork
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.kinds import Object


def build_member_service(metadata: Object, network: GangNetwork, selector: dict[str, str]) -> Object:
    """Build a headless Service, whose name resolves to the member's pod and so leads to all its ports.

    `metadata` is from `build_dependent_metadata`, so that Kubernetes deletes the Service with the member's Job.
    """
    return {
        "apiVersion": kinds.SERVICE.api_version,
        "kind": kinds.SERVICE.name,
        "metadata": metadata | {"name": network.host},
        "spec": {"clusterIP": "None", "selector": selector, "publishNotReadyAddresses": True},
    }
