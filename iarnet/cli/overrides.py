"""What `--set` and `--secret` change of an application."""

import re
import shlex
from collections.abc import Sequence

from iarnet.cli.arguments import is_app, pairs
from iarnet.cli.session import Session
from iarnet.errors import InvalidInput

_SHORT = re.compile(r"((?P<component>[a-z0-9-]+)\.)?(?P<name>[A-Za-z_][A-Za-z0-9_]*)")
_EXAMPLES = {"--set": "web.replicas=2", "--secret": "web.env.TOKEN=name"}


def inputs(
    session: Session, app: str, settings: Sequence[str] | None, secrets: Sequence[str] | None
) -> dict[str, dict[str, str]]:
    """`settings` and `secrets` as the node takes them. `app` may be an address. Raises `InvalidInput`."""
    return {
        "settings": _read(session, app, settings, "--set"),
        "secrets": _read(session, app, secrets, "--secret"),
    }


def _read(session: Session, app: str, texts: Sequence[str] | None, option: str) -> dict[str, str]:
    found = pairs(texts, option, example=_EXAMPLES[option])
    for key, value in found.items():
        short = _SHORT.fullmatch(key)
        # Fields of a component are in small letters; other names are those of its environment.
        if short and (not short["component"] or not key.islower()):
            names = [short["component"]] if short["component"] else _components(session, app)
            field = short["name"] if short["name"].islower() else f"env.{short['name']}"
            whole = f"{names[0] if len(names) == 1 else 'COMPONENT'}.{field}={value}"
            hint = f"write {option} {shlex.quote(whole)}" + (f"; it has {', '.join(names)}" if names[1:] else "")
            raise InvalidInput(f"`{key}` is neither COMPONENT.env.NAME nor a field", where=option, hint=hint)
    return found


def _components(session: Session, app: str) -> list[str]:
    return [c["name"] for c in session.node.get("apps", app)["components"]] if is_app(app) else []
