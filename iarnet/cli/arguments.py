"""Arguments and options shared by several commands, and their parsers."""

import os
import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.exit_codes import EXIT_CANCELLED
from iarnet.cli.session import CliSession
from iarnet.errors import InvalidInput

_NAME_PATTERN = re.compile(r"[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?")
_SCALE_HINTS = {
    "show": "`iarnet status` shows the replicas.",
    **dict.fromkeys(("memory", "cpu", "vm"), "Use `iarnet deploy --set COMPONENT.memory=1Gi`, or .cpu=2."),
}

REVISION_PATTERN = r"r?(?P<revision>[0-9]{1,9})"
_SET_HELP = (
    "Set an override, such as web.replicas=2 or api.env.DEBUG=1. It is stored unencrypted; an empty "
    "value removes it. Repeatable. KEY is high_availability, COMPONENT.env.NAME or COMPONENT.FIELD, "
    "where FIELD is one "
    "of: replicas, singleton, kind, image, command, entrypoint, port, publish, cpu, memory, storage, gpu, user, "
    "cpu_limit, bandwidth, working_dir, capabilities, drain_timeout, stop_grace_period, session_affinity, "
    "pull_policy, restart, release_command, setup_command, smoke_test, auto_volumes, "
    "keep_alive, rewrite_source; health.type, .path, .service, .port, .command, .interval, .timeout, .start_period, "
    ".retries, .restart_after, .startup_only; "
    "limits.connections, .pending, .requests, .retries; ejection.after, .for, .percent; "
    "build.args.NAME; "
    "schedules.NAME.cron, .command, .timezone, .overlap, .timeout; "
    "rollout.strategy, .steps, .header, .cookie, .preview, .approval, .min_requests, .max_error_increase, "
    ".max_latency_ratio, .interval, .timeout, .keep; "
    "placement.provider, .region, .labels, .pool, .group, .spread, .policy, .max_price, .affinity, "
    ".anti_affinity, .data."
)

AppArgument = Annotated[str, typer.Argument(metavar="APP", help="Application name.", show_default=False)]
"""A command's application. `add_app_selection` adds -a and the working directory as its sources."""
AppFilterArgument = Annotated[
    str | None, typer.Argument(metavar="APP", help="Only this application.", show_default=False)
]
ComponentOption = Annotated[
    str | None, typer.Option("--component", "-c", metavar="NAME", help="Only this component.")
]
ComponentArgument = Annotated[str, typer.Argument(metavar="COMPONENT", help="Component name.", show_default=False)]
SetOption = Annotated[
    list[str] | None,
    typer.Option(
        "--set",
        metavar="KEY=VALUE",
        help=_SET_HELP,
    ),
]
SecretOption = Annotated[
    list[str] | None,
    typer.Option(
        "--secret",
        metavar="KEY=NAME",
        help="Set COMPONENT.env.NAME, COMPONENT.file.NAME or the build secret COMPONENT.build.NAME from a stored "
        "secret. Repeatable.",
    ),
]
ComponentsOption = Annotated[
    list[str] | None,
    typer.Option(
        "--component", "-c", metavar="NAME", help="Deploy only this component and its dependencies. Repeatable."
    ),
]
OnFailureOption = Annotated[
    str,
    typer.Option(
        metavar="auto|hold|rollback",
        help="What to do if the deployment fails. hold keeps the healthy instances for a retry; rollback "
        "restores the previous revision; auto holds a first deployment and rolls back later ones. For "
        "retry, auto reuses the policy of the retried deployment.",
    ),
]
FetchOption = Annotated[
    bool, typer.Option("--fetch/--no-fetch", help="Fetch the latest commit first, or keep the running commit.")
]
DetachOption = Annotated[bool, typer.Option("--detach", "-d", help="Return without waiting for the result.")]
ForceOption = Annotated[
    bool,
    typer.Option(
        "--force",
        help="Replace components that wait for an unreachable provider. Their volumes start empty, and a singleton "
        "may run twice.",
    ),
]
PullOption = Annotated[
    bool, typer.Option("--pull", help="Resolve the tags of images again, and rebuild on the latest base images.")
]
NoCacheOption = Annotated[bool, typer.Option("--no-cache", help="Rebuild the images without the build cache.")]
ForceRecreateOption = Annotated[
    bool, typer.Option("--force-recreate", help="Replace instances even if they are unchanged.")
]
OrphanVolumesOption = Annotated[
    bool, typer.Option("--orphan-volumes", help="Deploy even if data is left behind. No volume is deleted.")
]
KeepContainersOption = Annotated[
    bool,
    typer.Option("--keep-containers", help="Keep stopped containers whose written files are too large to save."),
]
YesOption = Annotated[bool, typer.Option("--yes", "-y", help="Skip the confirmation prompt.")]
NameOption = Annotated[
    str | None, typer.Option(metavar="NAME", help="Application name. Defaults to that of the source.")
]
RefOption = Annotated[str, typer.Option(metavar="REF", help="Branch, tag or commit. Defaults to the default branch.")]
CredentialOption = Annotated[
    str | None, typer.Option(metavar="SECRET", help="Stored secret that holds a Git token or deploy key.")
]
SubdirOption = Annotated[str, typer.Option(metavar="DIR", help="Repository directory that contains the application.")]
PortOption = Annotated[
    int,
    typer.Option(
        "--port",
        metavar="PORT",
        help="Component port. Defaults to its first HTTP port.",
        min=0,
        max=65535,
        show_default=False,
    ),
]
FollowOption = Annotated[bool, typer.Option("--follow", "-f", help="Stream new output until Ctrl-C.")]


def parse_key_values(texts: Sequence[str] | None, option: str, *, example: str = "web.replicas=2") -> dict[str, str]:
    """Parse `KEY=VALUE` arguments, splitting at the first `=`. Raises `InvalidInput`."""
    found: dict[str, str] = {}
    for text in texts or ():
        key, equals, value = text.partition("=")
        if not equals or not key:
            raise InvalidInput(f"Expected KEY=VALUE, got `{text}`.", where=option, hint=f"Use {option} {example}.")
        if key in found:
            raise InvalidInput(f"`{key}` is specified more than once.", where=option, hint="Specify each key once.")
        found[key] = value
    return found


def parse_replica_counts(texts: Sequence[str]) -> dict[str, int]:
    """Parse `COMPONENT=N` arguments into replica counts. Raises `InvalidInput`."""
    bad = next((text for text in texts if not re.fullmatch(r"[^=]+=[0-9]{1,3}", text)), None)
    if bad is not None:
        words = re.split("[ =]", " ".join(texts))
        names = (word for word in words if is_app_name(word) and not word.isdigit() and word != "count")
        name = next(names, "web")
        number = next((word for word in words if word.isdigit()), "2")
        hint = _SCALE_HINTS.get(bad, f"Use {name}={number}.")
        raise InvalidInput(f"Expected COMPONENT=N, got `{bad}`.", where="COMPONENT=N", hint=hint)
    return {key: int(value) for key, value in parse_key_values(texts, "COMPONENT=N").items()}


def parse_revision(text: str) -> int:
    """Parse a revision written as `r3` or `3`. Raises `typer.BadParameter`."""
    match = re.fullmatch(REVISION_PATTERN, text)
    if match is None or int(match["revision"]) < 1:
        raise typer.BadParameter(f"{text!r} is not a revision such as r3 or 3.")
    return int(match["revision"])


def parse_time(text: str, option: str) -> str:
    """Return an age or an ISO 8601 time as a timestamp. A time without an offset is local."""
    from iarnet.models.quantity import parse_duration

    try:
        if "-" in text:
            return datetime.fromisoformat(text).astimezone(UTC).isoformat()
        return (datetime.now(UTC) - timedelta(seconds=parse_duration(text))).isoformat()
    except (ValueError, OverflowError):
        hint = "Use an age such as 2h, or a time such as 2026-12-24 or 2026-12-24T18:00Z."
        raise InvalidInput(f"Invalid time {text!r}.", where=option, hint=hint) from None


def is_app_name(text: str) -> bool:
    """Return whether `text` is an application name rather than a URL or a path such as `./shop`."""
    return _NAME_PATTERN.fullmatch(text) is not None


def validate_app_name(text: str) -> str:
    """Return `text` if it is a valid application name. Raises `InvalidInput`."""
    if is_app_name(text):
        return text
    raise InvalidInput(
        f"Invalid application name `{text}`.", where="APP", hint="List applications with `iarnet apps`."
    )


def validate_component_name(text: str) -> str:
    """Return `text` if it is a valid component name. Raises `InvalidInput`."""
    if _NAME_PATTERN.fullmatch(text):
        return text
    raise InvalidInput(
        f"Invalid component name `{text}`.", where="COMPONENT", hint="List components with `iarnet status APP`."
    )


def to_repository_url(text: str, cwd: Path) -> str:
    """Return a repository URL for the node; a local directory becomes a `file://` URL."""
    return f"file://{path}" if (path := find_directory(text, cwd)) else text


def find_directory(text: str, cwd: Path) -> Path | None:
    """Return the resolved directory that an argument names, or None if it is a URL or there is none."""
    path = cwd / os.path.expanduser(text)
    return path.resolve() if text and not re.match(r"[a-z+]+://|[^/]+@[^/]+:", text) and os.path.isdir(path) else None


def confirm_action(session: CliSession, question: str, *, yes: bool) -> None:
    """Prompt before an irreversible action. Raises `InvalidInput` if prompting is not possible."""
    if yes:
        return
    if session.output.json or not session.output.err.is_terminal:
        raise InvalidInput(
            "Confirmation required, but the session is not interactive.", where="--yes", hint="Pass --yes to confirm."
        )
    if not typer.confirm(question, err=True):
        raise typer.Exit(EXIT_CANCELLED)
