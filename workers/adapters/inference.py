"""Creation of the objects of `iarnet.inference` that the API and the members' calls share."""

from iarnet.inference.catalog import ModelCatalog
from iarnet.inference.hub import HubClient
from iarnet.inference.meter import UsageMeter
from iarnet.inference.replicas import ReplicaPool
from iarnet.inference.router import ModelRouter
from iarnet.inference.services import InferenceServices
from iarnet.providers.base import Providers
from workers.adapters.local import LocalAdapters


def create_inference_services(local: LocalAdapters, providers: Providers) -> InferenceServices:
    """Create the services, which reach model servers through `providers`."""
    replicas = ReplicaPool(
        store=local.store,
        secrets=local.secrets,
        providers=providers,
        catalog=local.resource_catalog,
        clock=local.clock,
        node=local.settings.node_name,
        offered=local.settings.agent.supported_models,
    )
    local.network.list_models = replicas.list_offered_models
    settings = local.settings.hub
    hub = HubClient(local.secrets, settings.endpoint.rstrip("/"), settings.timeout_s, settings.offline)
    catalog = ModelCatalog(replicas, local.network, local.network.calls)
    meter = UsageMeter(local.store, local.clock, node=local.settings.node_name, sharing=local.settings.sharing)
    router = ModelRouter(
        node=local.settings.node_name,
        replicas=replicas,
        meter=meter,
        members=local.network,
        calls=local.network.calls,
    )
    return InferenceServices(replicas=replicas, hub=hub, catalog=catalog, router=router, meter=meter)
