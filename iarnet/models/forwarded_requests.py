"""API requests that an admin node forwards to an application's controller, and what they may do (decision 0304)."""

from typing import Literal

from pydantic import Field

from iarnet.errors import Forbidden
from iarnet.models.access import Action, Principal, SubjectName
from iarnet.models.base import Value

FORWARD_REQUEST = "api.forward"

READ_ACTIONS: frozenset[Action] = frozenset(
    {
        *("alert.read", "app.read", "backup.read", "firewall.read", "logs.read"),
        *("resource.read", "run.read", "task.read", "traffic.read", "volume.read"),
    }
)
"""What every admin node may do with an application."""

CHANGE_ACTIONS: frozenset[Action] = frozenset(
    {"app.configure", "app.delete", "app.deploy", "app.discard", "app.move", "app.operate", "firewall.write"}
)
"""What an admin node on the controller's trust list may do in addition."""


class ForwardedRequest(Value):
    """An HTTP request of the administrator `user`. `query` is URL-encoded, `path` is not, and `body` is JSON."""

    user: SubjectName
    method: Literal["GET", "POST", "PUT", "PATCH", "DELETE"] = "GET"
    path: str = Field(pattern=r"^/api/v1/", max_length=4096)
    query: str = Field(default="", max_length=65536)
    headers: dict[str, str] = {}
    body: str = Field(default="", repr=False)


class ResponseStart(Value):
    """The first message of the response. The others are the parts of its body."""

    status: int = Field(ge=200, le=599)
    headers: dict[str, str] = {}


class ForwardedPrincipal(Principal):
    """An administrator of the admin node `node`, as the node `controller` sees them."""

    node: str
    controller: str

    def create_refusal(self, action: Action, where: str) -> Forbidden:
        """Return the error for an action that the principal lacks."""
        if action not in CHANGE_ACTIONS:
            message = f"{self.controller} controls the {where}, and grants {action} to no other node."
            return Forbidden(message, where=where, hint=f"Run the command on {self.controller}.")
        return Forbidden(
            f"{self.controller} controls the {where}, and lets {self.node} read only its status, logs and events.",
            where=where,
            hint=f"Run the command on {self.controller}, or run `iarnet network trust add {self.node}` there.",
        )
