"""The `agent` section: a node's location, and other spellings of its name and listen address."""

from pydantic import Field

from iarnet.models.base import Value
from iarnet.models.devices import SupportedModels

NODE_NAME_PATTERN = r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
_LOCATION_PATTERN = r"^[^\x00-\x1f\x7f-\x9f]{1,63}$"


class AgentSettings(Value):
    """Identity and location of a node. `load_settings` applies `address`, `port` and `node_name`."""

    address: str = Field(
        default="", pattern=r"^[A-Za-z0-9._:-]*$", description="another spelling of the host in `listen_addr`"
    )
    port: int | None = Field(
        default=None, ge=0, le=65535, description="another spelling of the port in `listen_addr`"
    )
    node_id: str = Field(
        default="", description="the ID that this node must have, or it does not start; IDs are derived from keys"
    )
    node_name: str = Field(
        default="", pattern=rf"^({NODE_NAME_PATTERN})?$", description="another spelling of `node_name`"
    )
    region: str = Field(default="default", pattern=_LOCATION_PATTERN, description="region that this node advertises")
    datacenter: str = Field(
        default="dc1", pattern=_LOCATION_PATTERN, description="datacenter that this node advertises"
    )
    supported_models: SupportedModels = Field(
        default=(), description="AI models that members may call; empty means all that answer"
    )
