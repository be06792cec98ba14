"""Jobs: commands that run in a new container of a component, on a schedule or once (decision 0214)."""

from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.models.base import AppName, ComponentName, Timestamp, Value, WorkflowRequest

JOB_SCHEDULE_ID_PREFIX = "job-schedule."
SCHEDULED_JOB_WORKFLOW = "ScheduledJob"
DEFAULT_JOB_TIMEOUT_S = 3600.0
MAX_JOB_TIMEOUT_S = 365 * 86400
MAX_SCHEDULES_PER_COMPONENT = 50

JobName = Annotated[ComponentName, Field(examples=["report"])]
JobArgument = Annotated[str, StringConstraints(pattern=r"^[^\x00]*$", max_length=64 * 1024)]
OverlapPolicy = Literal["skip", "queue", "replace", "allow"]
"""What a tick does during an earlier run: nothing, wait for that run, stop it first, or run next to it."""


class JobSchedule(Value):
    """A command that a component runs on a schedule. `name` is unique in the application.

    Attributes:
        cron: A cron expression with five fields, or a macro such as `@daily`.
        timezone: The IANA time zone in which `cron` applies.
        command: The argument vector. If it is empty, a component without replicas runs its own command.
        timeout_s: Limit on the duration of a run. Zero means none.
    """

    name: JobName
    cron: str = Field(default="", max_length=512, examples=["0 3 * * *"])
    timezone: str = Field(default="UTC", max_length=64, examples=["Europe/Berlin"])
    command: tuple[JobArgument, ...] = Field(default=(), max_length=1024, examples=[["python", "report.py"]])
    overlap: OverlapPolicy = "skip"
    timeout_s: float = Field(default=DEFAULT_JOB_TIMEOUT_S, ge=0, le=MAX_JOB_TIMEOUT_S)

    @property
    def timetable(self) -> str:
        """A text that is equal for schedules with the same expression and time zone."""
        return f"{self.cron} {self.timezone}"


class JobRun(Value):
    """The job that a task runs. Its command is stored separately, because not every reader of tasks may see it.

    Attributes:
        name: The schedule's name; empty for a one-off command.
        due_at: The tick that it runs for; null if a user started it.
        revision: The revision whose image and variables it has.
        epoch: The application's epoch when its container was last prepared.
        shares_volumes_with: The instance whose volumes it mounts. It is stopped before that instance is.
    """

    app: AppName
    component: ComponentName
    name: str = ""
    due_at: Timestamp | None = None
    revision: int = 0
    epoch: int = 0
    shares_volumes_with: str = ""


class JobState(Value):
    """The stored state of a schedule, which outlives revisions.

    Attributes:
        timetable: The `JobSchedule.timetable` that is in force; empty while the job is paused or its app is stopped.
        handled_until: Every tick up to this time has been run or skipped.
        problem: Why the latest tick could not start a run.
        is_failing: Whether a failure has been reported, and no run has succeeded since.
    """

    app: AppName
    name: JobName
    is_paused: bool = False
    timetable: str = ""
    handled_until: Timestamp
    problem: str = ""
    is_failing: bool = False


class ScheduledJobRequest(WorkflowRequest):
    """Input of `ScheduledJob`."""

    app: AppName
    name: JobName
