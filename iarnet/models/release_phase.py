"""The release phase: commands that run in a component's image before its new instances start (decision 0284)."""

from typing import Literal

from iarnet.models.base import Value

StepKind = Literal["check", "migration", "release", "setup"]


class ReleasePhase(Value):
    """The commands that run before the instances of a new revision start. An empty argument vector means none.

    Attributes:
        migration: The migration command of the project's framework, as the analysis has detected it.
        migrate: When `migration` runs. `internal` excludes a database that IARNet does not manage.
        command: The release command that the user or the repository declares. It runs after `migration`.
        setup: A command that runs only once, after the others.
        suggestions: Setup commands that the repository mentions, as shell text. They never run unasked.
        keeps_entrypoint: The commands are passed to the component's entrypoint, instead of replacing it.
    """

    migration: tuple[str, ...] = ()
    migrate: Literal["internal", "always", "never"] = "internal"
    command: tuple[str, ...] = ()
    setup: tuple[str, ...] = ()
    suggestions: tuple[str, ...] = ()
    keeps_entrypoint: bool = False


class ReleaseStep(Value):
    """One command of a plan's release phase. Its completion is recorded as `version`, so that it is not repeated.

    A `check` looks for pending migrations. If it fails, the change continues with its `warning`.
    """

    kind: StepKind
    command: tuple[str, ...]
    version: str
    warning: str = ""
    keeps_entrypoint: bool = False


def format_history_key(component: str, kind: StepKind) -> str:
    """Return the key of a component's release steps of one kind in `App.completed_jobs`."""
    return f"{component}.{kind}"
