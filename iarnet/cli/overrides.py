"""Parsing of the `--set` and `--secret` options."""

import re
import shlex
from collections.abc import Sequence

from iarnet.cli.arguments import is_app_name, parse_key_values
from iarnet.cli.session import CliSession
from iarnet.errors import InvalidInput
from iarnet.models.names import HIGH_AVAILABILITY_KEY

_SHORT_KEY = re.compile(r"((?P<component>[a-z0-9-]+)\.)?(?P<name>[A-Za-z_][A-Za-z0-9_]*)")
_EXAMPLES = {"--set": "web.replicas=2", "--secret": "web.env.TOKEN=name"}


def parse_overrides(
    session: CliSession, app: str, settings: Sequence[str] | None, secrets: Sequence[str] | None
) -> dict[str, dict[str, str]]:
    """Return the `settings` and `secrets` of a request body. `app` may be a URL. Raises `InvalidInput`."""
    return {
        "settings": _parse_option(session, app, settings, "--set"),
        "secrets": _parse_option(session, app, secrets, "--secret"),
    }


def _parse_option(session: CliSession, app: str, texts: Sequence[str] | None, option: str) -> dict[str, str]:
    overrides = parse_key_values(texts, option, example=_EXAMPLES[option])
    if option == "--set" and "high_availability" in overrides:
        overrides[HIGH_AVAILABILITY_KEY] = overrides.pop("high_availability")
    for key, value in overrides.items():
        if option == "--set" and key.partition(".")[2] == "memory" and re.fullmatch(r"[1-9][0-9]{0,5}", value):
            message = f"`{key}={value}` has no unit and would mean {value} bytes."
            raise InvalidInput(message, where=option, hint=f"Use `--set {key}={value}Mi`.")
        short = _SHORT_KEY.fullmatch(key)
        # Component fields are lowercase; any other name is taken to be an environment variable.
        if short and (not short["component"] or not key.islower()):
            names = [short["component"]] if short["component"] else _fetch_component_names(session, app)
            field = short["name"] if short["name"].islower() else f"env.{short['name']}"
            corrected = f"{names[0] if len(names) == 1 else 'COMPONENT'}.{field}={value}"
            hint = f"Use `{option} {shlex.quote(corrected)}`." + (
                f" Components: {', '.join(names)}." if names[1:] else ""
            )
            if option == "--set" and not short["component"] and not key.islower():
                hint += f" For the whole application, use `--env {key}=VALUE`."
            raise InvalidInput(
                f"Invalid key `{key}`: expected COMPONENT.FIELD or COMPONENT.env.NAME.", where=option, hint=hint
            )
    return overrides


def _fetch_component_names(session: CliSession, app: str) -> list[str]:
    return [c["name"] for c in session.client.get("apps", app)["components"]] if is_app_name(app) else []
