"""The description of one process of a Python project, shared by the entry point finders."""

from dataclasses import dataclass

from iarnet.models.component import ComponentKind


@dataclass(frozen=True)
class PythonProcess:
    """A process of a Python project.

    Attributes:
        file: The file that defines it, with `line`.
        listens: It serves on a port.
        binds_in_code: The code in `file` chooses the port, not a server command.
        command_packages: Packages that the start command needs, such as `gunicorn`.
    """

    start: str
    framework: str | None
    kind: ComponentKind
    file: str
    line: int | None = None
    listens: bool = False
    binds_in_code: bool = False
    command_packages: tuple[str, ...] = ()
    confidence: float = 0.9
