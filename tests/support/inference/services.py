"""The services for AI models of a process that is in no network, for tests of the API."""

from dataclasses import replace

from api.context import ApiContext
from iarnet.config.sharing import SharingSettings
from iarnet.inference.catalog import ModelCatalog
from iarnet.inference.hub import HubClient
from iarnet.inference.meter import UsageMeter
from iarnet.inference.replicas import ReplicaPool
from iarnet.inference.router import ModelRouter
from iarnet.inference.services import InferenceServices
from workers.adapters.network_handle import NetworkHandle


def add_inference_services(context: ApiContext) -> ApiContext:
    """Return the context with those services. No controller runs, and `replicas.aclose` closes the connections."""
    network = NetworkHandle(will_start=False)
    replicas = ReplicaPool(
        store=context.store,
        secrets=context.secrets,
        providers=context.providers,
        catalog=context.resource_catalog,
        clock=context.clock,
        node=context.node,
    )
    hub = HubClient(context.secrets, is_offline=True)
    catalog = ModelCatalog(replicas, network, network.calls)
    meter = UsageMeter(context.store, context.clock, node=context.node, sharing=SharingSettings())
    router = ModelRouter(node=context.node, replicas=replicas, meter=meter, members=network, calls=network.calls)
    return replace(
        context, inference=InferenceServices(replicas=replicas, hub=hub, catalog=catalog, router=router, meter=meter)
    )
