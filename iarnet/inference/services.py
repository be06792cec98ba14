"""The parts of inference that the API and the methods between members share."""

from dataclasses import dataclass

from iarnet.inference.catalog import ModelCatalog
from iarnet.inference.hub import HubClient
from iarnet.inference.meter import UsageMeter
from iarnet.inference.replicas import ReplicaPool
from iarnet.inference.router import ModelRouter


@dataclass(frozen=True, kw_only=True)
class InferenceServices:
    """One instance per process. Creating it performs no I/O."""

    replicas: ReplicaPool
    router: ModelRouter
    catalog: ModelCatalog
    meter: UsageMeter
    hub: HubClient
