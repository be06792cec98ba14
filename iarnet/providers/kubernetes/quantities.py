"""Resource quantities as the API server writes them, such as `250m`, `1536Mi` and `1e3`.

See https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/.
"""

import math
from collections.abc import Mapping
from decimal import Decimal

from iarnet.models.resources import Resources


def parse_resources(quantities: Mapping[str, str], gpu_resource: str = "") -> Resources:
    """Return the CPU, memory and GPUs in a resource list, rounded up as Kubernetes does."""
    return Resources(
        cpu_millis=parse_amount(quantities.get("cpu", "0"), 1000),
        memory_bytes=parse_amount(quantities.get("memory", "0")),
        gpu_millis=parse_amount(quantities.get(gpu_resource, "0"), 1000),
    )


def parse_amount(quantity: str, scale: int = 1) -> int:
    """Return a quantity times `scale`, rounded up. Call it only after a request, which imports the client."""
    from kubernetes.utils import parse_quantity

    amount: Decimal = parse_quantity(quantity)  # type: ignore[no-untyped-call]
    return max(0, math.ceil(amount * scale))
