"""Creation of the objects of `iarnet.inference` that the API and the members' calls share."""

from iarnet.inference.replicas import ReplicaPool
from iarnet.inference.router import ModelRouter
from iarnet.inference.services import InferenceServices
from workers.adapters.local import LocalAdapters


def create_inference_services(local: LocalAdapters) -> InferenceServices:
    """Create the services. Their controllers are started by `wire_inference`."""
    replicas = ReplicaPool()
    router = ModelRouter(
        node=local.settings.node_name, replicas=replicas, meter=None, members=local.network, calls=local.network.calls
    )
    return InferenceServices(replicas=replicas, router=router)
