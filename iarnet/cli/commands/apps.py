"""Commands that import, list, plan and inspect applications."""

from typing import Annotated

import typer
from rich.text import Text

from iarnet.cli.app_sources import refresh_source, start_import
from iarnet.cli.arguments import (
    AppArgument,
    AppFilterArgument,
    ComponentsOption,
    CredentialOption,
    FetchOption,
    ForceOption,
    ForceRecreateOption,
    NameOption,
    NoCacheOption,
    PullOption,
    RefOption,
    SecretOption,
    SetOption,
    SubdirOption,
    is_app_name,
)
from iarnet.cli.commands.usage import format_instance_uptime
from iarnet.cli.output import colorize_status, prefix_with_component_name, replace_control_characters
from iarnet.cli.overrides import parse_overrides
from iarnet.cli.problems import format_app_status, print_problems
from iarnet.cli.progress import follow_run, format_commit
from iarnet.cli.published_addresses import format_published_address
from iarnet.cli.replication import print_members
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.uncommitted_warning import warn_about_uncommitted_changes
from iarnet.cli.variables import (
    ComposeFileOption,
    EnvFileOption,
    EnvOption,
    SecretEnvFileOption,
    parse_variable_options,
)
from iarnet.errors import InvalidInput, NotFound
from iarnet.models.names import DEFAULT_PROJECT
from iarnet.models.quantity import format_size

TRAFFIC_COLUMNS = ("requests", "errors", "mean", "p95")
_STATUS_LOG_LINES = 8
# `commit` would read as a Git commit, and `serve` does not say what is served.
_OPERATION_LABELS = {
    "serve": "configure routes",
    "commit": "switch traffic",
    "exec": "check",
    "step-down": "step down",
}


def import_app(
    ctx: typer.Context,
    url: Annotated[
        str, typer.Argument(metavar="URL", help="Git URL, directory or tagged image.", show_default=False)
    ],
    name: NameOption = None,
    ref: RefOption = "",
    credential: CredentialOption = None,
    subdir: SubdirOption = "",
) -> None:
    """Import an application without deploying it."""
    session = get_session(ctx)
    run = start_import(session, url, name=name, ref=ref, credential=credential, subdir=subdir)
    outcome = follow_run(session, run)
    warn_about_uncommitted_changes(session, session.client.get("apps", run["app"]))
    commit = outcome.commit
    text = f"Imported {run['app']} at {commit[:12]}. Deploy it with `iarnet deploy {run['app']}`."
    session.output.print_result(outcome.document(), text)


def list_apps(
    ctx: typer.Context,
    search: Annotated[
        str, typer.Option(metavar="TEXT", help="Words in the name, title, description, repository URL or ref.")
    ] = "",
    status: Annotated[
        list[str] | None,
        typer.Option("--status", metavar="STATUS", help="Status, such as running or failed. Repeatable."),
    ] = None,
    limit: Annotated[int | None, typer.Option(metavar="N", help="Show at most N applications.", min=1)] = None,
    offset: Annotated[int, typer.Option(metavar="N", help="Skip the first N applications.", min=0)] = 0,
) -> None:
    """List applications."""
    session = get_session(ctx)
    found = session.client.get(
        "apps", search=search or None, status=status or None, limit=limit, offset=offset or None
    )
    if session.output.json:
        return session.output.print_json(found)
    # A single user has one project, and need not be shown it.
    has_projects = any(a["project"] != DEFAULT_PROJECT for a in found["apps"])
    has_controllers = any(a["controller"] for a in found["apps"])
    rows = [
        (
            a["name"],
            *([a["controller"] or "(this node)"] if has_controllers else []),
            *([a["project"]] if has_projects else []),
            format_app_status(a),
            f"r{a['revision']}",
            _format_last_deployment(a),
            _format_addresses(a),
            a["git"]["url"],
        )
        for a in found["apps"]
    ]
    if not rows and (search or status or offset):
        return session.output.print_text("No applications match.")
    if not rows:
        return session.output.print_text("No applications. Deploy one with `iarnet deploy URL`.")
    columns = ("status", "revision", "last deployment", "address", "repository")
    optional = (*(["controller"] if has_controllers else []), *(["project"] if has_projects else []))
    session.output.print_table(("app", *optional, *columns), rows)
    for app in (a for a in found["apps"] if a["status"] == "unknown"):
        print_problems(session.output, app["problems"])
    _print_overload(session, found["apps"])
    if limit or offset:
        session.output.print_text(f"{offset + 1}-{offset + len(rows)} of {found['total']}", style="dim")
    return None


def show_status(ctx: typer.Context, app: AppFilterArgument = None) -> None:
    """Show the status of an application's components.

    Without an application, list all applications.
    """
    session = get_session(ctx)
    if app is None:
        return list_apps(ctx)
    found = session.client.get("apps", app)
    if found["status"] == "unknown":
        if session.output.json:
            return session.output.print_json(found)
        _print_status_header(session, found)
        return print_problems(session.output, found["problems"])
    domains = session.client.get("communication", "domains", app=app)["domains"]
    usage = session.client.get("apps", app, "usage")
    missing = session.client.get("apps", app, "missing-backups")["missing_backups"]
    if session.output.json:
        return session.output.print_json(found | {"domains": domains, "usage": usage, "missing_backups": missing})
    _print_status_header(session, found)
    _print_overload(session, [found])
    _print_components(session, found["components"], usage["instances"])
    print_members(session.output, found["replication"])
    _print_domains(session, domains)
    print_problems(session.output, found["problems"])
    for point in found["single_points_of_failure"]:
        session.output.print_text(f"Single point of failure: {point['message']} {point['remedy']}", style="yellow")
    _print_warnings(session, found["warnings"])
    _print_missing_backups(session, missing)
    if found["deployment"]:
        _print_deployment_failure(session, app, found["deployment"])
    return None


def list_deployments(ctx: typer.Context, app: AppFilterArgument = None) -> None:
    """List deployments, newest first."""
    _print_deployments(get_session(ctx), app)


def show_deployment(
    ctx: typer.Context,
    app: AppFilterArgument = None,
    id: Annotated[
        str | None, typer.Argument(metavar="ID", help="Defaults to the application's last.", show_default=False)
    ] = None,
) -> None:
    """Show a deployment's progress and its failure."""
    session = get_session(ctx)
    if not (id or app):
        ctx.fail("Pass -a APP, or an ID from `iarnet deployments ls`.")
    found = session.client.get("deployments", id) if id else session.client.get("apps", str(app))["deployment"]
    if found is None or app not in (None, found["app"]):
        raise NotFound(f"{app} has no such deployment.", where=str(app), hint="See `iarnet deployments ls`.")
    if session.output.json:
        return session.output.print_json(found)
    session.output.print_text(
        f"{found['id']}  {found['cause']} {found['status']}  r{found['revision']}  by {found['actor']}"
    )
    components = found["progress"]["components"] if found["progress"] else []
    if rows := [(each["component"], colorize_status(each["phase"]), each["detail"]) for each in components]:
        session.output.print_table(("component", "phase", "detail"), rows)
    print_problems(session.output, found["progress"]["problems"] if found["progress"] else [])
    return _print_deployment_failure(session, found["app"], found, title="deployment")


def list_revisions(ctx: typer.Context, app: AppArgument) -> None:
    """List the revisions to which an application can roll back."""
    _print_revisions(get_session(ctx), app)


def show_plan(
    ctx: typer.Context,
    app: AppArgument,
    settings: SetOption = None,
    secrets: SecretOption = None,
    env: EnvOption = None,
    env_files: EnvFileOption = None,
    secret_env_files: SecretEnvFileOption = None,
    compose_files: ComposeFileOption = None,
    components: ComponentsOption = None,
    fetch: FetchOption = True,
    force: ForceOption = False,
    pull: PullOption = False,
    no_cache: NoCacheOption = False,
    force_recreate: ForceRecreateOption = False,
) -> None:
    """Preview the operations of a deployment."""
    session = get_session(ctx)
    if not is_app_name(app):
        hint = "Import a new application with `iarnet apps import SOURCE`, and then run `iarnet plan APP`."
        raise InvalidInput("A plan needs the name of an application.", where="APP", hint=hint)
    body = {
        **parse_overrides(session, app, settings, secrets),
        **parse_variable_options(session, env, env_files, secret_env_files, compose_files),
        "components": components or [],
        "fetch": fetch,
        "force": force,
        "pull": pull,
        "no_cache": no_cache,
        "force_recreate": force_recreate,
    }
    if fetch and (commit := refresh_source(session, app, for_plan=True)):
        body |= {"fetch": False, "commit": commit}
    found = session.client.post("apps", app, "plan", body=body)
    if session.output.json:
        return session.output.print_json(found)
    session.output.print_text(f"{app}: r{found['previous_revision']} -> r{found['revision']} ({found['cause']})")
    rows = [
        (
            _OPERATION_LABELS.get(o["kind"], o["kind"]),
            o["component"],
            o["provider_id"],
            o["instance"] or (o["build"] or o)["image"],
            o["reason"],
        )
        for o in found["operations"]
    ]
    rows += [("keep", k["component"], k["provider_id"], k["instance"], k["reason"]) for k in found["kept"]]
    if rows:
        session.output.print_table(("operation", "component", "provider", "target", "reason"), rows)
    _print_placement(session, found["placement"]["assignments"])
    for component, pin in found["image_pins"].items():
        session.output.print_text(f"image of {component}: {pin['digest'] or pin['id']}", style="dim")
    if changes := found["settings"]:
        session.output.print_table(
            ("change", "setting", "line", "details"),
            [
                (c["action"], c["key"], c["location"], ". ".join(filter(None, (c["summary"], c["reason"]))))
                for c in changes
            ],
        )
    if not found["operations"] and all(each["action"] == "keep" for each in changes):
        session.output.print_text("No changes. The application is up to date.")
    _print_warnings(session, found["warnings"])
    for note in found["notes"]:
        session.output.print_plan_note(note)
    for effect in found["irreversible_effects"]:
        session.output.print_text(f"irreversible: a rollback would leave {effect['description']}", style="yellow")
    return None


def _print_status_header(session: CliSession, found: schemas.AppView) -> None:
    change, last = _format_last_deployment(found), found["deployment"]
    session.output.out.print(
        Text.assemble(
            (found["name"], "bold"),
            "  " if found["project"] == DEFAULT_PROJECT else f"  project: {found['project']}  ",
            f"controller: {replace_control_characters(found['controller'])}  " if found["controller"] else "",
            format_app_status(found),
            f"  r{found['revision']}  " if found["revision"] else "  ",
        )
        + Text.assemble(*(("last deployment: ", change, f" ({last['actor']})  ") if change and last else ()))
        + Text(replace_control_characters(f"{found['git']['url']} {(found['commit'] or '')[:12]}"), style="dim")
    )


def _print_overload(session: CliSession, apps: list[schemas.AppView]) -> None:
    if any(app["is_node_overloaded"] and not app["controller"] for app in apps):
        session.output.print_text(
            "warning: The node is overloaded: it waits for CPU time, so changes and failure detection are slow. "
            "Reduce the load on its machine, or raise its CPU limit.",
            style="yellow",
        )


def _print_missing_backups(session: CliSession, missing: list[schemas.MissingBackup]) -> None:
    for each in missing:
        name = each["name"]
        data = f"the resource {name}" if each["is_resource"] else f"the data in {', '.join(each['volumes'])}"
        schedule = "" if each["is_scheduled"] else f", and `iarnet backups schedules set {name}` for daily ones"
        session.output.print_text(
            f"warning: There is no backup of {data}. Run `iarnet backups create {name}`{schedule}.", style="yellow"
        )


def _print_components(
    session: CliSession, components: list[schemas.ComponentView], usage: list[schemas.InstanceUsage]
) -> None:
    show_traffic = any(has_recent_traffic(c) for c in components)
    show_storage = any(c["storage_bytes"] is not None for c in components)
    rows = [
        (
            c["name"],
            c["kind"],
            colorize_status(c["phase"] if c["state"] == "changing" else c["state"]),
            _format_replicas(c),
            *_format_lifetime([i for i in usage if i["component"] == c["name"]]),
            ", ".join(dict.fromkeys(map(_format_provider, c["instances"]))),
            ", ".join(format_published_address(url, c["on_all_interfaces"]) for url in c["addresses"]),
            *(format_traffic(c) if show_traffic else ()),
            *([_format_storage(c)] if show_storage else ()),
            c["detail"],
        )
        for c in components
    ]
    if rows:
        columns = (
            "component",
            "kind",
            "state",
            "replicas",
            "uptime",
            "restarts",
            "provider",
            "address",
            *(TRAFFIC_COLUMNS if show_traffic else ()),
            *(["storage"] if show_storage else ()),
            "details",
        )
        session.output.print_table(columns, rows)


def _format_provider(instance: schemas.Instance) -> str:
    return instance["provider_id"] + (" (lost)" if instance["state"] == "unknown" else "")


def _format_storage(component: schemas.ComponentView) -> str:
    if (used := component["storage_bytes"]) is None:
        return "-"
    request = component["resources"]["storage_bytes"] * component["replicas"]
    return f"{format_size(used)} of {format_size(request)}" if request else format_size(used)


def _print_domains(session: CliSession, domains: list[schemas.DomainView]) -> None:
    for domain in domains:
        target = domain["redirect_to"] or domain["component"]
        problem = domain["problem"] or domain["warning"]
        session.output.out.print(
            Text.assemble(
                f"{domain['url']} -> {target}  ",
                colorize_status(domain["state"]),
                f"  {replace_control_characters(problem)}" if problem else "",
            )
        )


def _print_deployment_failure(
    session: CliSession, app: str, deployment: schemas.Deployment, *, title: str = "last deployment"
) -> None:
    failure = deployment["failure"]
    if failure:
        summary = prefix_with_component_name(failure["component"], failure["message"])
        session.output.print_text(f"{title} failed: {summary}  [{failure['code']}]", style="red")
        if (omitted := len(failure["log"]) - _STATUS_LOG_LINES) > 0:
            session.output.print_text(
                f"  | ({omitted} earlier lines omitted; see `{_log_command(app, failure)}`)", style="dim"
            )
        for line in failure["log"][-_STATUS_LOG_LINES:]:
            session.output.print_text(f"  | {line}", style="dim")
        session.output.print_text(f"  hint: {failure['hint'] or f'Fix the cause, then run `iarnet retry {app}`.'}")
    for leftover in deployment["progress"]["rollback_leftovers"] if deployment["progress"] else ():
        session.output.print_text(f"not rolled back: {leftover}", style="yellow")


def _print_placement(session: CliSession, assignments: list[schemas.ProviderAssignment]) -> None:
    """Print where each component runs and why other providers were rejected, if there was a choice."""
    if all(len(a["scores"]) + len(a["rejections"]) <= 1 and not a["replica_providers"] for a in assignments):
        return
    rows = [(a["component"], _format_providers(a), a["reason"]) for a in assignments]
    session.output.print_table(("component", "placed on", "reason"), rows)
    rejections = dict.fromkeys(
        (r["provider_id"], r["filter"], r["reason"]) for a in assignments for r in a["rejections"]
    )
    if rejections:
        session.output.print_table(("rejected provider", "filter", "reason"), list(rejections))


def _format_providers(assignment: schemas.ProviderAssignment) -> str:
    return ", ".join(assignment["replica_providers"] or [assignment["provider_id"]])


def _print_revisions(session: CliSession, app: str) -> None:
    found = session.client.get("apps", app, "revisions")
    if session.output.json:
        return session.output.print_json(found)
    rows = [
        (
            f"r{r['number']}",
            colorize_status("running" if r["runs"] else "succeeded" if r["has_run"] else "not released"),
            r["commit"][:12],
            r["created_at"],
            ", ".join(c["name"] for c in r["components"]),
        )
        for r in found["revisions"]
    ]
    return session.output.print_table(("revision", "state", "commit", "created", "components"), rows)


def _print_deployments(session: CliSession, app: str | None) -> None:
    found = session.client.get("deployments") if app is None else session.client.get("apps", app, "deployments")
    if session.output.json:
        return session.output.print_json(found)
    rows = [
        (
            d["id"],
            d["cause"],
            d["actor"],
            colorize_status(d["status"]),
            f"r{d['revision']}",
            format_commit(d["progress"]),
            d["started_at"],
            d["failure"]["message"] if d["failure"] else "",
        )
        for d in found["deployments"]
    ]
    return session.output.print_table(
        ("deployment", "cause", "actor", "status", "revision", "commit", "started", "error"), rows
    )


def _log_command(app: str, failure: schemas.DeploymentFailure) -> str:
    if failure["code"] == "BuildFailed":
        return f"iarnet logs {app} -c {failure['component']} --build"
    return f"iarnet logs {app}"


def _format_replicas(component: schemas.ComponentView) -> str:
    running = sum(i["state"] == "running" for i in component["instances"])
    return f"{running}/{component['replicas']}"


def _format_lifetime(instances: list[schemas.InstanceUsage]) -> tuple[str, str]:
    """Format the shortest uptime and the total restarts of a component's instances."""
    return format_instance_uptime(instances), str(sum(i["restarts"] for i in instances)) if instances else ""


def has_recent_traffic(item: schemas.ComponentView | schemas.RouteView) -> bool:
    """Return whether a component or route received requests in the last minute."""
    return bool(item["traffic"] and item["traffic"]["requests_per_s"])


def format_traffic(item: schemas.ComponentView | schemas.RouteView) -> tuple[str, ...]:
    """Format the last minute's traffic as table cells, such as `12.5/s`, `0.1%`, `8 ms`, `20 ms`."""
    if not (traffic := item["traffic"]) or not has_recent_traffic(item):
        return ("",) * len(TRAFFIC_COLUMNS)
    return (
        f"{traffic['requests_per_s']:.3g}/s",
        f"{traffic['error_share']:.1%}",
        _format_ms(traffic["mean_s"]),
        _format_ms(traffic["p95_s"]),
    )


def _format_ms(seconds: float | None) -> str:
    return "" if seconds is None else f"{seconds * 1000:.0f} ms" if seconds >= 0.01 else f"{seconds * 1000:.1f} ms"


def _format_last_deployment(app: schemas.AppView) -> Text:
    """Format the last deployment, such as `deploy failed`. Empty while it runs: the status shows that."""
    last = app["deployment"]
    if last is None or last["status"] == "running":
        return Text()
    return Text.assemble(f"{last['cause']} ", colorize_status(last["status"]))


def _format_addresses(app: schemas.AppView) -> str:
    return ", ".join(app["addresses"].values())


def _print_warnings(session: CliSession, warnings: list[schemas.AnalysisWarning]) -> None:
    for warning in warnings:
        session.output.print_text(
            f"{warning['severity']}: {warning['message']}{_format_location(warning)}", style="yellow"
        )


def _format_location(warning: schemas.AnalysisWarning) -> str:
    if not warning["file"]:
        return ""
    return f" ({warning['file']}" + (f":{warning['line']})" if warning["line"] else ")")
