"""The `environments` and `previews` commands, and `promote`."""

from typing import Annotated

import typer

from iarnet.cli.arguments import (
    AppArgument,
    DetachOption,
    OnFailureOption,
    OrphanVolumesOption,
    YesOption,
    confirm_action,
    parse_revision,
    validate_app_name,
)
from iarnet.cli.commands.backups import format_time
from iarnet.cli.commands.changes import delete_app, report_outcome
from iarnet.cli.output import colorize_status
from iarnet.cli.progress import follow_run
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput, NotFound
from iarnet.models.quantity import format_uptime, parse_duration

_PreviewArgument = Annotated[
    str, typer.Argument(metavar="PREVIEW", help="The preview's application, such as shop-pr-12.", show_default=False)
]
_InheritVariableOption = Annotated[
    list[str] | None,
    typer.Option(
        "--inherit-variable", metavar="NAME", help="Inherit this plain variable. May be a pattern. Repeatable."
    ),
]
_InheritSecretOption = Annotated[
    list[str] | None,
    typer.Option(
        "--inherit-secret", metavar="NAME", help="Inherit this secret variable too. May be a pattern. Repeatable."
    ),
]
_TtlOption = Annotated[
    str | None, typer.Option(metavar="DURATION", help="Time until a preview is deleted with its data, such as 2d.")
]


def list_environments(ctx: typer.Context, app: AppArgument) -> None:
    """List an application's environments and previews."""
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "environments")
    if session.output.json:
        return session.output.print_json(found)
    rows = [
        (each["name"], each["app"], colorize_status(each["status"]), each["ref"] or "(default)", _describe(each))
        for each in found["environments"]
    ]
    session.output.print_table(("environment", "application", "status", "ref", "runs"), rows)
    return _print_withheld(session, found["environments"])


def create_environment(
    ctx: typer.Context,
    app: AppArgument,
    name: Annotated[str, typer.Argument(metavar="NAME", help="Such as staging.", show_default=False)],
    ref: Annotated[
        str | None, typer.Option("--ref", metavar="REF", help="Its branch or tag. Defaults to the application's.")
    ] = None,
    inherit_variables: _InheritVariableOption = None,
    inherit_secrets: _InheritSecretOption = None,
) -> None:
    """Create an environment of an application.

    It is the application APP-NAME, which inherits the named variables of APP and has its own data.
    """
    session = get_session(ctx)
    body = {
        "name": name,
        "ref": ref,
        "inherit_variables": inherit_variables or [],
        "inherit_secrets": inherit_secrets or [],
    }
    run = session.client.post("apps", validate_app_name(app), "environments", body=body)
    follow_run(session, run)
    _report_withheld(session, run["app"], f"Set its own values with `iarnet env set -a {run['app']}`.")
    session.output.print_result(run, f"Created {run['app']}. Deploy it with `iarnet deploy {run['app']}`.")


def remove_environment(
    ctx: typer.Context,
    app: AppArgument,
    name: Annotated[str, typer.Argument(metavar="NAME", help="Such as staging.", show_default=False)],
    yes: YesOption = False,
) -> None:
    """Delete an environment, and keep its volumes."""
    found = get_session(ctx).client.get("apps", validate_app_name(app), "environments")
    others = (each for each in found["environments"] if each["app"] != found["base"] and each["kind"] != "preview")
    if not (target := next((each["app"] for each in others if name in (each["name"], each["app"])), None)):
        hint = f"List them with `iarnet environments ls {app}`. `iarnet apps rm` deletes the application itself."
        raise NotFound(f"{app} has no additional environment {name}.", where=name, hint=hint)
    delete_app(ctx, target, yes=yes)


def promote_environment(
    ctx: typer.Context,
    source: Annotated[
        str,
        typer.Argument(metavar="APP", help="The environment to promote, such as shop-staging.", show_default=False),
    ],
    target: Annotated[
        str | None, typer.Option("--to", metavar="APP", help="The target. Defaults to the base application.")
    ] = None,
    revision: Annotated[
        int | None,
        typer.Option(parser=parse_revision, metavar="REV", help="Revision, such as r3. Defaults to the running one."),
    ] = None,
    on_failure: OnFailureOption = "auto",
    orphan_volumes: OrphanVolumesOption = False,
    detach: DetachOption = False,
) -> None:
    """Release an environment's images in another one.

    Nothing is built. The target keeps its own variables, domains and data.
    """
    session = get_session(ctx)
    if target is None:
        target = _fetch_base(session, source)
    if target == source:
        hint = "Name an environment, such as `iarnet environments promote shop-staging`, or the target with --to."
        raise InvalidInput(f"{source} cannot be promoted to itself.", where=source, hint=hint)
    body = {
        "source": validate_app_name(source),
        "revision": revision,
        "on_failure": on_failure,
        "orphan_volumes": orphan_volumes,
    }
    run = session.client.post("apps", validate_app_name(target), "promote", body=body)
    report_outcome(session, target, "promote", run, detach=detach)


def list_previews(ctx: typer.Context, app: AppArgument) -> None:
    """List an application's previews."""
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "environments")
    previews = [each for each in found["environments"] if each["kind"] == "preview"]
    if session.output.json or not previews:
        hint = f"No previews. Create one with `iarnet environments previews create -a {found['base']} BRANCH`."
        return session.output.print_result({"previews": previews}, hint)
    rows = [
        (p["app"], colorize_status(p["status"]), p["ref"], format_time(p["expires_at"]), " ".join(p["urls"]))
        for p in previews
    ]
    session.output.print_table(("preview", "status", "branch", "expires", "urls"), rows)
    return _print_withheld(session, previews)


def create_preview(
    ctx: typer.Context,
    app: AppArgument,
    branch: Annotated[str, typer.Argument(metavar="BRANCH", help="The branch to deploy.", show_default=False)],
    ttl: _TtlOption = None,
    detach: DetachOption = False,
) -> None:
    """Deploy a preview of a branch.

    An existing preview gets the latest commit, and its TTL starts again.
    """
    session = get_session(ctx)
    body = {"branch": branch, "ttl_s": _parse_ttl(ttl)}
    run = session.client.post("apps", validate_app_name(app), "previews", body=body)
    # First, because a missing variable may fail the deployment.
    hint = (
        f"To pass one on, run `iarnet environments preview-policy set {app}` with --inherit-variable or "
        "--inherit-secret."
    )
    _report_withheld(session, run["app"], hint)
    report_outcome(session, run["app"], "deploy", run, detach=detach)
    if not session.output.json:
        listed = session.client.get("apps", app, "environments")["environments"]
        for url in (url for each in listed if each["app"] == run["app"] for url in each["urls"]):
            session.output.print_text(f"  {url}")
        session.output.print_note(f"{run['app']} is deleted with its data at {format_time(run['expires_at'])}.")


def extend_preview(
    ctx: typer.Context,
    preview: _PreviewArgument,
    ttl: Annotated[str, typer.Option(metavar="DURATION", help="From now, such as 2d.", show_default=False)],
) -> None:
    """Set the time until a preview is deleted."""
    session = get_session(ctx)
    body = {"ttl_s": _parse_ttl(ttl)}
    found = session.client.patch("apps", _fetch_base(session, preview), "previews", preview, body=body)
    session.output.print_result(found, f"{preview} is deleted with its data at {format_time(found['expires_at'])}.")


def remove_preview(ctx: typer.Context, preview: _PreviewArgument, yes: YesOption = False) -> None:
    """Delete a preview with its data."""
    session = get_session(ctx)
    confirm_action(session, f"Delete {validate_app_name(preview)} and all its data?", yes=yes)
    base = _fetch_base(session, preview)
    found = session.client.delete("apps", base, "previews", preview)
    session.output.print_result(found, f"Deleting {preview}. Check it with `iarnet environments previews ls {base}`.")


def show_preview_policy(ctx: typer.Context, app: AppArgument) -> None:
    """Show the policy for previews."""
    configure_previews(ctx, app)


def configure_previews(
    ctx: typer.Context,
    app: AppArgument,
    *,
    pull_requests: Annotated[
        bool | None,
        typer.Option("--pull-requests/--no-pull-requests", help="Preview each pull request.", show_default=False),
    ] = None,
    branches: Annotated[
        list[str] | None,
        typer.Option("--branch", metavar="PATTERN", help="Preview pushes to these branches. Repeatable."),
    ] = None,
    domain: Annotated[str | None, typer.Option(metavar="NAME", help="The parent domain of the previews.")] = None,
    certificate: Annotated[str | None, typer.Option(metavar="KIND", help="internal, acme or none.")] = None,
    ttl: _TtlOption = None,
    limit: Annotated[int | None, typer.Option(metavar="N", help="The most previews at a time.")] = None,
    inherit_from: Annotated[
        str | None, typer.Option(metavar="APP", help="The environment whose variables previews inherit.")
    ] = None,
    inherit_variables: _InheritVariableOption = None,
    inherit_secrets: _InheritSecretOption = None,
    repositories: Annotated[
        list[str] | None,
        typer.Option(
            "--repository", metavar="URL", help="Use the Git credential for this submodule too. Repeatable."
        ),
    ] = None,
    databases: Annotated[
        str | None,
        typer.Option(metavar="KIND", help="What a preview gets for each bound resource: none, empty or backup."),
    ] = None,
) -> None:
    """Change the policy for previews.

    Options that are not specified keep their values. An empty value clears a list.
    """
    session = get_session(ctx)
    options = {
        "pull_requests": pull_requests,
        "branches": list(filter(None, branches)) if branches else None,
        "domain": domain,
        "certificate": certificate,
        "ttl_s": _parse_ttl(ttl),
        "limit": limit,
        "databases": databases,
        "inherit_from": inherit_from,
        "repositories": list(filter(None, repositories)) if repositories else None,
        "inherit_variables": list(filter(None, inherit_variables)) if inherit_variables else None,
        "inherit_secrets": list(filter(None, inherit_secrets)) if inherit_secrets else None,
    }
    policy = session.client.get("apps", validate_app_name(app), "preview-policy")
    if changes := {key: value for key, value in options.items() if value is not None}:
        policy = session.client.put("apps", app, "preview-policy", body=policy | changes)
    if session.output.json:
        return session.output.print_json(policy)
    rows = [
        ("pull requests", "yes, except from forks" if policy["pull_requests"] else "no"),
        ("branches", ", ".join(policy["branches"]) or "none"),
        ("domain", f"{policy['domain']} (certificate: {policy['certificate']})"),
        ("ttl", format_uptime(policy["ttl_s"])),
        ("limit", policy["limit"]),
        ("inherits from", policy["inherit_from"] or "the base application"),
        ("inherited variables", ", ".join(policy["inherit_variables"]) or "none"),
        ("inherited secrets", ", ".join(policy["inherit_secrets"]) or "none"),
        ("other repositories", ", ".join(policy["repositories"]) or "none"),
        ("databases", policy["databases"]),
    ]
    return session.output.print_table(("setting", "value"), rows)


def _report_withheld(session: CliSession, app: str, hint: str) -> None:
    if not session.output.json:
        listed = session.client.get("apps", app, "environments")["environments"]
        _print_withheld(session, [each for each in listed if each["app"] == app], hint)


def _print_withheld(session: CliSession, environments: list[schemas.EnvironmentView], hint: str = "") -> None:
    for each in environments:
        if names := ", ".join(each["withheld_variables"]):
            session.output.print_note(f"Withheld from {each['app']}: {names}. {hint}".strip())


def _describe(environment: schemas.EnvironmentView) -> str:
    if not environment["revision"]:
        return "-"
    promotion = environment["promotion"]
    origin = f", from {promotion['app']} r{promotion['revision']}" if promotion else ""
    return f"r{environment['revision']} ({(environment['commit'] or '')[:12]}{origin})"


def _fetch_base(session: CliSession, app: str) -> str:
    return str(session.client.get("apps", validate_app_name(app), "environments")["base"])


def _parse_ttl(text: str | None) -> int | None:
    try:
        return None if text is None else round(parse_duration(text))
    except ValueError as error:
        message = f"{text!r} is not a duration."
        raise InvalidInput(message, where="ttl", hint="Use a duration such as 90m, 12h or 2d.") from error
