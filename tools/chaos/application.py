"""The application that the simulated users deploy."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from tests.support.node.busybox import component

_COMMAND = "httpd -f -p 8080 -h /etc"


@dataclass(frozen=True)
class Application:
    """An application for the workload.

    Attributes:
        components: The entry of each component in `iarnet.yaml`, by its name.
        is_serving: Returns whether the running application of the given name answers a request correctly. Without
            it, only the instances are checked.
        has_idle_copy: One more copy is deployed before the faults, and not changed afterwards.
    """

    components: Mapping[str, str]
    is_serving: Callable[[str], bool] | None = None
    has_idle_copy: bool = False


DEFAULT_APPLICATION = Application(
    dict(
        [
            component("front", _COMMAND, kind="web", ports="[8080]", needs="[back]"),
            component("back", _COMMAND, kind="web", ports="[8080]"),
        ]
    )
)
