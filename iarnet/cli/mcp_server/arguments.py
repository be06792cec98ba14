"""The arguments that tools share. Each one that becomes a path segment has a pattern that excludes `/` and `..`."""

from typing import Annotated

from pydantic import Field

from iarnet.models.base import AppName
from iarnet.models.workflow_io import FailurePolicy

MAX_NUMBER = 2**31 - 1

App = Annotated[AppName, Field(description="The name of the application.")]
Number = Annotated[int, Field(ge=1, le=MAX_NUMBER)]
Limit = Annotated[int, Field(ge=1, le=200, description="The maximum number of entries.")]
Search = Annotated[str, Field(max_length=200, description="Text to search for. It is not a pattern.")]
Commit = Annotated[str, Field(pattern=r"^[0-9a-f]{40}([0-9a-f]{24})?$")]
Settings = Annotated[
    dict[str, str] | None,
    Field(
        description="Overrides, as with `iarnet deploy --set`. An empty value removes one. Do not put secrets here.",
        examples=[{"web.env.GREETING": "hello", "web.replicas": "2"}],
    ),
]
OnFailure = Annotated[
    FailurePolicy,
    Field(description="`rollback` restores the previous revision, and `hold` keeps the healthy new instances."),
]
WaitSeconds = Annotated[
    int, Field(ge=0, le=600, description="How many seconds to wait for the end. The run continues after that.")
]
WorkflowId = Annotated[str, Field(pattern=r"^(change|import)\.[A-Za-z0-9._-]{1,248}$", examples=["change.shop"])]
RunId = Annotated[str, Field(pattern=r"^[A-Za-z0-9-]{1,64}$")]

# Many clients give up on a call after a minute.
DEFAULT_WAIT_S = 45
