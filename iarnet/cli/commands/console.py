"""The `open` command."""

from typing import Annotated

import typer

from iarnet.cli.arguments import ComponentOption, validate_app_name
from iarnet.cli.browser import open_in_browser
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import NotFound
from iarnet.runtime.console_link import format_sign_in_link


def open_app(
    ctx: typer.Context,
    app: Annotated[str | None, typer.Argument(metavar="APP", help="Application name.", show_default=False)] = None,
    component: ComponentOption = None,
    node: Annotated[bool, typer.Option("--console", help="Open the node's web console instead.")] = False,
) -> None:
    """Open an application or the console, and print its URL.

    The console's link contains the API token, so keep it secret. After `iarnet login` with a password or single
    sign-on, it contains none, and the console asks you to sign in.
    """
    session = get_session(ctx)
    if node == bool(app) or (node and component):
        ctx.fail("Use either `iarnet open -a APP` or `iarnet open --console`.")
    url = _fetch_app_url(session, app, component) if app else _fetch_sign_in_link(session)
    session.output.print_result({"url": url}, url)
    open_in_browser(session, url)


def _fetch_app_url(session: CliSession, app: str, component: str | None) -> str:
    """Prefer a domain to a published port, and a web component to others."""
    found = session.client.get("apps", validate_app_name(app))
    domains = session.client.get("communication", "domains", app=app)["domains"]
    web = {each["name"] for each in found["components"] if each["kind"] == "web"}
    usable = (d for d in domains if not d["redirect_to"] and (d["state"] == "ready" or not d["is_default"]))
    urls = [(each["component"], each["url"]) for each in sorted(usable, key=lambda each: each["is_default"])]
    for name, url in sorted([*urls, *found["addresses"].items()], key=lambda each: each[0] not in web):
        if component in (None, name) and url.startswith("http") and "*" not in url:
            return str(url)
    subject = f"{app}/{component}" if component else app
    hint = f"Check `iarnet status {app}`, or add a domain with `iarnet domains create -a {app} DOMAIN COMPONENT`."
    raise NotFound(f"{subject} has no HTTP address.", where=subject, hint=hint)


def _fetch_sign_in_link(session: CliSession) -> str:
    client = session.client
    # A link with a wrong token or to a stopped node would fail only in the browser.
    url = client.fetch_public_url()
    return f"{url}/ui/" if client.session else format_sign_in_link(url, client.token)
