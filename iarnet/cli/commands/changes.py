"""Commands that change an application. Each starts a run and follows it unless `--detach` is specified."""

from contextlib import suppress
from typing import Annotated, Literal

import typer

from iarnet.cli.app_sources import refresh_source, start_image_import, start_import
from iarnet.cli.arguments import (
    AppArgument,
    ComponentOption,
    ComponentsOption,
    CredentialOption,
    DetachOption,
    FetchOption,
    ForceOption,
    ForceRecreateOption,
    KeepContainersOption,
    NameOption,
    NoCacheOption,
    OnFailureOption,
    OrphanVolumesOption,
    PullOption,
    RefOption,
    SecretOption,
    SetOption,
    SubdirOption,
    YesOption,
    confirm_action,
    is_app_name,
    parse_replica_counts,
    parse_revision,
    validate_app_name,
)
from iarnet.cli.overrides import parse_overrides
from iarnet.cli.problems import WITH_PROBLEMS
from iarnet.cli.progress import follow_run, format_commit, print_addresses_and_notes
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.uncommitted_warning import warn_about_uncommitted_changes
from iarnet.cli.variable_prompts import ask_for_variables, can_ask_for_variables
from iarnet.cli.variables import (
    ComposeFileOption,
    EnvFileOption,
    EnvOption,
    SecretEnvFileOption,
    parse_variable_options,
)
from iarnet.errors import ConfirmationRequired, Forbidden, IarnetError, InvalidInput
from iarnet.models.variables import ALL_COMPONENTS


def deploy_app(
    ctx: typer.Context,
    app: Annotated[
        str,
        typer.Argument(metavar="APP|URL", help="Application name, Git URL or directory.", show_default=False),
    ],
    settings: SetOption = None,
    secrets: SecretOption = None,
    env: EnvOption = None,
    env_files: EnvFileOption = None,
    secret_env_files: SecretEnvFileOption = None,
    compose_files: ComposeFileOption = None,
    components: ComponentsOption = None,
    on_failure: OnFailureOption = "auto",
    fetch: FetchOption = True,
    detach: DetachOption = False,
    name: NameOption = None,
    image: Annotated[
        str | None, typer.Option("--image", metavar="IMAGE", help="Deploy this image, without a repository.")
    ] = None,
    ref: RefOption = "",
    credential: CredentialOption = None,
    subdir: SubdirOption = "",
    orphan_volumes: OrphanVolumesOption = False,
    keep_containers: KeepContainersOption = False,
    force: ForceOption = False,
    skip_rollout: Annotated[
        bool, typer.Option("--skip-rollout", help="Replace all components at once, whatever their rollout strategy.")
    ] = False,
    strict: Annotated[
        bool, typer.Option("--strict", help="Fail if the smoke test of the deployed application finds a problem.")
    ] = False,
    pull: PullOption = False,
    no_cache: NoCacheOption = False,
    force_recreate: ForceRecreateOption = False,
) -> None:
    """Deploy a directory, a Git repository or an image.

    Without arguments, it deploys the application of this directory, or uploads the directory as a new one. An
    application from Git gets its latest commit.
    """
    session = get_session(ctx)
    if image is not None and (ref or credential or subdir or not (app == "." or (is_app_name(app) and not name))):
        hint = "Use `iarnet deploy --image IMAGE -a APP`."
        raise InvalidInput("An image has no repository or directory.", where="--image", hint=hint)
    body = {
        **parse_overrides(session, app, settings, secrets),
        **parse_variable_options(session, env, env_files, secret_env_files, compose_files),
        "components": components or [],
        "on_failure": on_failure,
        "fetch": fetch,
        "orphan_volumes": orphan_volumes,
        **({"keep_containers": True} if keep_containers else {}),
        "force": force,
        **({"skip_rollout": True} if skip_rollout else {}),
        **({"strict": True} if strict else {}),
        "pull": pull,
        "no_cache": no_cache,
        "force_recreate": force_recreate,
    }
    if image is not None:
        created = start_image_import(session, image, name if app == "." else app)
        app, body = created["app"], body | _follow_import(session, created)
    elif not is_app_name(app):
        created = start_import(session, app, name=name, ref=ref, credential=credential, subdir=subdir)
        app, body = created["app"], body | _follow_import(session, created)
    elif ref or credential:
        run = session.client.post("apps", app, "import", body={"ref": ref or None, "credential": credential})
        body |= _follow_import(session, run)
    elif name or subdir:
        hint = "Use them with a repository: `iarnet deploy URL --name NAME`."
        raise InvalidInput("--name and --subdir can't be changed on an existing application.", where=app, hint=hint)
    elif fetch and (commit := refresh_source(session, app)):
        body |= {"fetch": False, "commit": commit}
    if fetch and not body["fetch"]:
        warn_about_uncommitted_changes(session, session.client.get("apps", app))
    _run_change(session, app, "deploy", body, detach=detach)


def stop_app(
    ctx: typer.Context, app: AppArgument, detach: DetachOption = False, keep_containers: KeepContainersOption = False
) -> None:
    """Stop an application and keep its data."""
    session = get_session(ctx)
    run = session.client.post("apps", validate_app_name(app), "stop", keep_containers=keep_containers or None)
    report_outcome(session, app, "stop", run, detach=detach)


def start_app(ctx: typer.Context, app: AppArgument, detach: DetachOption = False) -> None:
    """Start a stopped application at its last revision."""
    _run_change(get_session(ctx), app, "start", detach=detach)


def retry_app(
    ctx: typer.Context,
    app: AppArgument,
    settings: SetOption = None,
    secrets: SecretOption = None,
    env: EnvOption = None,
    env_files: EnvFileOption = None,
    secret_env_files: SecretEnvFileOption = None,
    compose_files: ComposeFileOption = None,
    on_failure: OnFailureOption = "auto",
    fetch: Annotated[
        bool | None,
        typer.Option(
            "--fetch/--no-fetch",
            help="Fetch the latest commit first. This is the default, unless overrides or variables are specified "
            "or the deployment was a promotion or of a saved edit.",
            show_default=False,
        ),
    ] = None,
    detach: DetachOption = False,
    orphan_volumes: OrphanVolumesOption = False,
    keep_containers: KeepContainersOption = False,
) -> None:
    """Retry the last deployment, optionally with overrides.

    Healthy instances are kept, and the deployment resumes at what failed.
    """
    session = get_session(ctx)
    variables = parse_variable_options(session, env, env_files, secret_env_files, compose_files)
    if fetch is None and (settings or secrets or variables):
        fetch = False
    body = {
        **parse_overrides(session, validate_app_name(app), settings, secrets),
        **variables,
        "on_failure": on_failure,
        "fetch": fetch,
        "orphan_volumes": orphan_volumes,
        **({"keep_containers": True} if keep_containers else {}),
    }
    if fetch is not False:
        refresh_source(session, app)
    run = session.client.post("apps", app, "retry", body=body)
    if not session.output.json:
        session.output.print_note(run["description"])
    report_outcome(session, app, "retry", run, detach=detach)


def roll_back_app(
    ctx: typer.Context,
    app: AppArgument,
    revision: Annotated[
        int | None,
        typer.Option(
            parser=parse_revision,
            metavar="REV",
            help="Revision, such as r3 or 3. Defaults to the last successful one.",
        ),
    ] = None,
    run_jobs: Annotated[
        bool, typer.Option("--run-jobs", help="Repeat jobs that have completed, such as migrations.")
    ] = False,
    on_failure: OnFailureOption = "auto",
    detach: DetachOption = False,
) -> None:
    """Roll back to an earlier revision."""
    body = {"revision": revision, "run_jobs": run_jobs, "on_failure": on_failure}
    _run_change(get_session(ctx), app, "rollback", body, detach=detach)


def scale_app(
    ctx: typer.Context,
    app: AppArgument,
    replicas: Annotated[
        list[str], typer.Argument(metavar="COMPONENT=N...", help="Replica count, such as web=3.", show_default=False)
    ],
    detach: DetachOption = False,
) -> None:
    """Set the replica counts of components."""
    _run_change(get_session(ctx), app, "scale", {"replicas": parse_replica_counts(replicas)}, detach=detach)


def restart_app(
    ctx: typer.Context,
    app: AppArgument,
    component: ComponentOption = None,
    detach: DetachOption = False,
) -> None:
    """Restart an application or component with a rolling update.

    New instances of the running revision replace the old ones, and get the current values of their secrets.
    """
    _run_change(get_session(ctx), app, "restart", {"component": component}, detach=detach)


def delete_app(
    ctx: typer.Context,
    app: AppArgument,
    yes: YesOption = False,
    delete_data: Annotated[
        bool, typer.Option("--delete-data", help="Delete its volumes too. This can't be undone.")
    ] = False,
    detach: DetachOption = False,
    keep_containers: KeepContainersOption = False,
) -> None:
    """Delete an application.

    Its volumes are kept unless --delete-data is specified. A deployer can delete only an application that has never
    been deployed.
    """
    session = get_session(ctx)
    confirm_action(session, f"Delete {app}{' and all its data' if delete_data else ''}?", yes=yes)
    try:
        run = session.client.delete(
            "apps", validate_app_name(app), keep_data=not delete_data, keep_containers=keep_containers or None
        )
    except Forbidden:
        if delete_data or session.client.get("apps", app)["revision"]:
            raise
        run = session.client.post("apps", app, "discard")
    report_outcome(session, app, "delete", run, detach=detach)


def cancel_change(ctx: typer.Context, app: AppArgument) -> None:
    """Cancel the running deployment or import."""
    session = get_session(ctx)
    run = session.client.post("apps", validate_app_name(app), "cancel")
    session.output.print_result(run, f"Cancelling {run['workflow_id']}. Check the result with `iarnet status {app}`.")


def _follow_import(session: CliSession, run: schemas.RunAccepted) -> dict[str, object]:
    """Wait for an import, and return the request fields that deploy its commit."""
    return {"fetch": False, "commit": follow_run(session, run).commit or None}


def _run_change(
    session: CliSession,
    app: str,
    verb: Literal["deploy", "retry", "rollback", "start", "stop", "restart", "scale"],
    body: object = None,
    *,
    detach: bool,
) -> None:
    """Start a change by posting to the application's `verb` route, and report its outcome."""
    run = session.client.post("apps", validate_app_name(app), verb, body=body)
    try:
        report_outcome(session, app, verb, run, detach=detach)
    except ConfirmationRequired as error:
        if session.output.json or not session.output.err.is_terminal:
            raise
        confirm_action(session, f"{error.message}\nNo volume is deleted. Continue without this data?", yes=False)
        # No fetch, so that the answer applies to the commit that was shown.
        _run_change(session, app, "retry", {"orphan_volumes": True, "fetch": False}, detach=detach)


def report_outcome(session: CliSession, app: str, verb: str, run: schemas.RunAccepted, *, detach: bool) -> None:
    """Follow a change unless `detach` is set, and print its result. Raises the error that it failed with."""
    if detach:
        return session.output.print_result(
            run, f"Started {run['workflow_id']}. Follow it with `iarnet apps events {app} -f`."
        )
    try:
        outcome = follow_run(session, run)
    except IarnetError as error:
        is_interactive = session.output.err.is_terminal and not session.output.json
        if isinstance(error, ConfirmationRequired) and error.where == "keep_containers" and is_interactive:
            confirm_action(session, f"{error.message}\n{error.hint}\nContinue without these files?", yes=False)
            return report_outcome(session, app, verb, _repeat_keeping_containers(session, app, verb), detach=False)
        if verb in ("deploy", "retry") and can_ask_for_variables(session, error):
            run = session.client.post("apps", app, "retry", body=ask_for_variables(session, error))
            return report_outcome(session, app, verb, run, detach=False)
        if verb not in ("stop", "restart", "delete", "env") and not session.output.json:
            _print_stored_overrides(session, app)
        raise
    if session.output.json:
        return session.output.print_json(outcome.document())
    result = outcome.change
    duration = f" in {result['duration_s']:.1f} s" if result and result["duration_s"] else ""
    commit = f" (commit {short})" if (short := format_commit(outcome.progress)) else ""
    if outcome.progress["problems"]:
        session.output.print_text(f"{app}: {WITH_PROBLEMS}; {verb} ended{duration}{commit}", style="yellow")
    else:
        session.output.print_text(f"{app}: {verb} {outcome.progress['status']}{duration}{commit}", style="green")
    return print_addresses_and_notes(session.output, outcome)


def _repeat_keeping_containers(session: CliSession, app: str, verb: str) -> schemas.RunAccepted:
    if verb == "delete":
        return session.client.delete("apps", app, keep_containers=True)
    if verb == "stop":
        return session.client.post("apps", app, "stop", keep_containers=True)
    return session.client.post("apps", app, "retry", body={"keep_containers": True, "fetch": False})


def _print_stored_overrides(session: CliSession, app: str) -> None:
    """List the stored overrides: they outlive a failed deployment, and may make the next one fail too."""
    with suppress(IarnetError):
        settings = session.client.get("apps", app, "settings")
        if keys := [k for k in (*settings["values"], *settings["secrets"]) if not k.startswith(ALL_COMPONENTS)]:
            hint = f"Remove one with `iarnet deploy {app} --set {'KEY' if keys[1:] else keys[0]}=`."
            session.output.print_note(
                f"Stored overrides, which the next deployment applies: {', '.join(keys)}. {hint}", style="yellow"
            )
