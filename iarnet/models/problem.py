"""Problems of an application that runs, but does not work as its users expect."""

from iarnet.models.base import Value


class Problem(Value):
    """A fault that was observed in a running component.

    `code` is stable, such as `missing-table`. `evidence` holds the responses and log lines that show the fault, with
    secrets redacted. `remedy` is the next step; its commands are in backticks.
    """

    code: str
    component: str
    message: str
    evidence: tuple[str, ...] = ()
    remedy: str
