"""Selects a command's application from `-a`, an argument or the working directory (decision 0279)."""

import inspect
from collections.abc import Callable
from contextlib import suppress
from functools import wraps
from itertools import pairwise
from pathlib import Path
from typing import Annotated, Any, get_args

import typer
from typer.models import ArgumentInfo

from iarnet.cli.arguments import is_app_name
from iarnet.cli.checkout import Checkout, find_checkout
from iarnet.cli.directory_links import find_linked_directory, has_directory_links
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput, NotFound

_AppOption = Annotated[
    str | None, typer.Option("--app", "-a", metavar="APP", help="Application. Defaults to that of this directory.")
]
_AllAppsOption = Annotated[bool, typer.Option("--all-apps", "-A", help="Ignore the application of this directory.")]
# With one of these options, a command whose application is optional is about something else.
_OTHER_SUBJECTS = {"node", "provider"}


def add_app_selection(command: Callable[..., None]) -> Callable[..., None]:
    """Return `command` with `-a` and the directory as sources of its `APP` argument, or unchanged if it has none.

    The argument itself remains only if it is the command's sole argument. If it has a default value, the command also
    runs without an application.
    """
    parameters = dict(inspect.signature(command).parameters)
    arguments = {name: info for name, each in parameters.items() if (info := _get_argument_info(each))}
    name = next((name for name, info in arguments.items() if str(info.metavar).startswith("APP")), None)
    if name is None:
        return command
    default = parameters[name].default
    is_required = default is inspect.Parameter.empty
    creates_app = "|" in str(arguments[name].metavar) and "name" in parameters

    @wraps(command)
    def run(ctx: typer.Context, *, app_option: str | None = None, all_apps: bool = False, **values: Any) -> None:
        if creates_app and app_option and values[name] and not (is_app_name(values[name]) or values["name"]):
            values["name"], app_option = app_option, None  # as in `deploy . -a shop`
        named = {values.get(name), app_option} - {None}
        if "" in named:  # An unset shell variable must not select the directory's application.
            ctx.fail("The name of the application is empty.")
        if len(named) + all_apps > 1:
            ctx.fail("Name the application only once." + _describe_options(values))
        app = next(iter(named), None)
        if not app and creates_app:
            is_new = values["image"] is not None or values["name"]
            app = "." if is_new else _infer_app(ctx, [], is_required=True, fallback=".")
        if not app and (is_required or not (all_apps or any(map(values.get, _OTHER_SUBJECTS)))):
            given = (values.get(each) or () for each in arguments)
            words = [word for each in given for word in ([each] if isinstance(each, str) else each)]
            app = _infer_app(ctx, words, is_required=is_required)
        try:
            command(ctx, **values | {name: app or default})
        except NotFound as error:
            if error.where == values.get(name):  # as in `logs web` and `rollback r3`
                error.hint += _describe_options(values)
            raise

    context = parameters.pop("ctx")
    del parameters[name]
    added = [_declare("app_option", _AppOption, None)]
    if len(arguments) == 1:
        added.append(_declare(name, Annotated[str | None, arguments[name]], None))
    if not is_required and "node" not in parameters:
        added.append(_declare("all_apps", _AllAppsOption, False))
    declared = [context, *added, *(each.replace(kind=each.KEYWORD_ONLY) for each in parameters.values())]
    vars(run)["__signature__"] = inspect.Signature(declared)
    run.__annotations__ = {each.name: each.annotation for each in declared}
    return run


def infer_app(ctx: typer.Context, words: list[str]) -> str:
    """Return the application of this directory, for a command with the arguments `words` that has its own `-a`."""
    return _infer_app(ctx, words, is_required=True) or ""


def require_known_app(session: CliSession, app: str | None) -> None:
    """Raise `NotFound` if `app` is set and names neither an application nor a resource.

    Call it only for an empty list, because volumes and backups outlive their application.
    """
    if not app:
        return
    try:
        session.client.get("apps", app)
    except NotFound:
        with suppress(NotFound):
            session.client.get("resources", app)
            return
        raise


def _get_argument_info(parameter: inspect.Parameter) -> ArgumentInfo | None:
    return next((each for each in get_args(parameter.annotation) if isinstance(each, ArgumentInfo)), None)


def _declare(name: str, annotation: object, default: object) -> inspect.Parameter:
    return inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, annotation=annotation, default=default)


def _describe_options(values: dict[str, Any]) -> str:
    return "".join(f" Select a {name} with --{name}." for name in ("component", "revision") if name in values)


def _infer_app(ctx: typer.Context, words: list[str], *, is_required: bool, fallback: str = "") -> str | None:
    session = get_session(ctx)
    checkout = find_checkout(session.cwd)
    apps = session.client.get("apps")["apps"] if checkout or has_directory_links(session) else []
    matches = _list_directory_apps(session, checkout, apps)
    if fallback and not matches:
        return fallback
    if len(matches) != 1:
        if is_required:
            ctx.fail(_describe_missing_app(ctx, matches))
        return None
    app = matches[0]
    # `env rm blog TOKEN` and `exec web reset -a blog` may be meant for blog.
    suspects = {*words[:1], *(word for flag, word in pairwise(words) if flag in ("-a", "--app"))}
    components = {part["name"] for each in apps if each["name"] == app for part in each["components"]}
    if words[:1] == [app] and app not in components:
        ctx.fail(f"The application is not an argument of this command. Leave out {app}, or write -a {app}.")
    own = {app, *components}
    if other := next((each["name"] for each in apps if each["name"] in suspects - own), None):
        ctx.fail(f"{other} is another application. Put -a {other} or -a {app} before the arguments.")
    if ctx.params.get("yes"):
        hint = f"Pass -a {app} if you mean the application of this directory."
        raise InvalidInput("--yes requires the name of the application.", where="--app", hint=hint)
    session.output.print_note(f"Using {app}, the application of this directory.")
    return app


def _list_directory_apps(session: CliSession, checkout: Checkout | None, apps: list[schemas.AppView]) -> list[str]:
    """Return the applications that are deployed from the nearest directory around this one, without previews."""
    directories = {
        app["name"]: directory
        for app in apps
        if (directory := _find_app_directory(session, checkout, app)) and session.cwd.is_relative_to(directory)
    }
    nearest = max(directories.values(), default=None)
    names = sorted(name for name, directory in directories.items() if directory == nearest)
    if len(names) < 2:
        return names
    environments = session.client.get("apps", names[0], "environments")["environments"]
    return sorted({*names} - {each["app"] for each in environments if each["kind"] == "preview"})


def _find_app_directory(session: CliSession, checkout: Checkout | None, app: schemas.AppView) -> Path | None:
    if checkout and checkout.is_of(app["git"]["url"]):
        return checkout.root / app["git"]["subdir"]
    return find_linked_directory(session, app)


def _describe_missing_app(ctx: typer.Context, matches: list[str]) -> str:
    if matches:
        return f"This directory has several applications: {', '.join(matches)}. Select one with -a APP."
    message = "No application is deployed from this directory. Name one with -a APP; `iarnet apps` lists them."
    if ctx.parent is ctx.find_root() and ctx.info_name == "analyze":
        return f"{message} For the files in this directory, run `iarnet analyze .`."
    return message
