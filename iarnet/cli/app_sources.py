"""Imports an application's code from a Git repository, a directory or an image."""

import json
import os
import re
from dataclasses import replace
from pathlib import Path

from iarnet.cli.arguments import find_directory, to_repository_url
from iarnet.cli.checkout import is_bare_repository
from iarnet.cli.directory_links import DIRECTORY_URL_PREFIX, find_linked_directory, link_directory
from iarnet.cli.progress import follow_run
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession
from iarnet.cli.uncommitted_warning import warn_about_uncommitted_changes
from iarnet.errors import AlreadyExists, InvalidInput, NotFound

_IMAGE = re.compile(r"(?P<name>([\w.-]+:\d+/)?[a-z0-9][a-z0-9._/-]*)(?P<version>(:\w[\w.-]*)?(@sha256:\w+)?)", re.A)


def start_import(
    session: CliSession, source: str, *, name: str | None, ref: str, credential: str | None, subdir: str
) -> schemas.AppAccepted:
    """Create or update an application from a URL, a directory or an image with a tag, and start its import."""
    directory, image = find_directory(source, session.cwd), _IMAGE.fullmatch(source)
    if directory and not (ref or credential or is_bare_repository(directory)):
        return _import_directory(session, (directory / subdir).resolve(), name)
    if image and image["version"] and not (directory or ref or credential or subdir or source.endswith(".git")):
        return start_image_import(session, source, name)
    if not directory and source.startswith((".", "~")):
        raise NotFound("There is no such directory.", where=source, hint="Name the application's directory.")
    url = to_repository_url(source, session.cwd)
    body = {"url": url, "name": name, "ref": ref, "credential": credential, "subdir": subdir, "replace": bool(name)}
    return session.client.post("apps", body=body)


def start_image_import(session: CliSession, image: str, name: str | None) -> schemas.AppAccepted:
    """Create or update an application whose only component, `app`, runs an image, and start its import."""
    if not (match := _IMAGE.fullmatch(image)):
        hint = "Use a name such as nginx:stable or ghcr.io/you/shop:1.2."
        raise InvalidInput("The name of the image is invalid.", where="--image", hint=hint)
    app = _find_replaced_app(session, name) if name else None
    client = replace(session.client, project=app["project"]) if app else session.client
    texts = {"iarnet.yaml": f"components:\n  app:\n    image: {json.dumps(image)}\n"}
    commit = client.post("uploads", body={"texts": texts, "message": image})["commit"]
    body = {"url": f"upload:image/{match['name']}", "name": name, "ref": commit, "replace": bool(name)}
    return client.post("apps", body=body)


def refresh_source(session: CliSession, name: str, *, for_plan: bool = False) -> str | None:
    """Inside an application's uploaded directory, upload and import it again, and return the commit.

    Otherwise return None, after a warning about local changes that will not be deployed. Raises `NotFound`.
    """
    app = session.client.get("apps", name)
    if not app["git"]["url"].startswith(DIRECTORY_URL_PREFIX):
        warn_about_uncommitted_changes(session, app)
        return None
    if app["controller"]:
        hint = f"To send a directory, deploy it on {app['controller']}."
        session.output.print_note(
            f"warning: Nothing is sent, so {name} keeps its last upload. {hint}", style="yellow"
        )
        return None
    directory = find_linked_directory(session, app)
    if not (directory and session.cwd.is_relative_to(directory)):
        hint = f"To send this directory, run `iarnet deploy . -a {name}`."
        session.output.print_note(
            f"warning: Nothing is sent, so {name} keeps its last upload. {hint}", style="yellow"
        )
        return None
    from iarnet.cli.directory_upload import upload_directory

    commit = upload_directory(session, replace(session.client, project=app["project"]), directory)
    follow_run(session, session.client.post("apps", name, "import", body={"ref": commit, "fetch_only": for_plan}))
    return commit


def _import_directory(session: CliSession, directory: Path, name: str | None) -> schemas.AppAccepted:
    from iarnet.cli.directory_upload import upload_directory

    app = _find_replaced_app(session, name) if name else _find_linked_app(session, directory)
    client = replace(session.client, project=app["project"]) if app else session.client
    # The random part keeps another directory of the same name from replacing the application by accident.
    url = f"{DIRECTORY_URL_PREFIX}{os.urandom(6).hex()}/{re.sub(r'[^A-Za-z0-9_.-]+', '-', directory.name)}"
    if app and find_linked_directory(session, app) == directory:
        url, name = app["git"]["url"], app["name"]
    commit = upload_directory(session, client, directory)
    run = client.post("apps", body={"url": url, "name": name, "ref": commit, "replace": bool(name)})
    link_directory(session, run["app"], url, directory)
    return run


def _find_replaced_app(session: CliSession, name: str) -> schemas.AppView | None:
    try:
        app = session.client.get("apps", name)
    except NotFound:
        return None
    _require_own_app(app)
    if not app["git"]["url"].startswith("upload:"):
        hint = f"Push and run `iarnet deploy {name}`, use --set COMPONENT.image=IMAGE, or choose another name."
        raise AlreadyExists(f"{name} is deployed from {app['git']['url']}.", where=name, hint=hint)
    return app


def _find_linked_app(session: CliSession, directory: Path) -> schemas.AppView | None:
    apps = [app for app in session.client.get("apps")["apps"] if find_linked_directory(session, app) == directory]
    if len(apps) > 1:
        message = f"This directory has several applications: {', '.join(app['name'] for app in apps)}."
        raise InvalidInput(message, where=str(directory), hint="Select one with -a APP.")
    for app in apps:
        _require_own_app(app)
    return next(iter(apps), None)


def _require_own_app(app: schemas.AppView) -> None:
    if controller := app["controller"]:
        hint = f"Run the command on {controller}, or choose another name with -a APP."
        message = f"{controller} controls {app['name']}, and uploads are not forwarded."
        raise AlreadyExists(message, where=app["name"], hint=hint)
