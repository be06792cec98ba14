"""The route that lists GPUs and other devices."""

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import AccessibleProjectsDep, require
from api.router import Router
from api.schemas.devices import DeviceList
from api.views.devices import load_devices

router = Router(prefix="/api/v1/gpus", tags=["devices"])


@router.get(
    "",
    operation_id="listGpus",
    summary="List GPUs and other devices",
    responses=error_responses(),
    dependencies=[require("provider.read", "provider")],
)
async def list_gpus(context: ContextDep, projects: AccessibleProjectsDep) -> DeviceList:
    """Return the devices of this node and its peers, with their health, their free share and what holds them.

    Holders in other projects are left out. Changes are announced as changes of their providers.
    """
    return await load_devices(context, projects)
