"""`config/deploy.yml` of Kamal, which each new Rails application has: https://kamal-deploy.org/docs/configuration/."""

from posixpath import basename, dirname

from iarnet.analysis.base import Clue, Declared, Files, Structure
from iarnet.analysis.declarations.compose.fields import env_name
from iarnet.analysis.declarations.yaml_tree import Node, load
from iarnet.analysis.names import component_name
from iarnet.errors import InvalidComponent
from iarnet.models.component import EnvVar, Volume

_DEPTH = 4


class Kamal:
    """What the image keeps and is set to. Where its servers are is no matter here."""

    name = "kamal"
    whole = False

    def read(self, files: Files) -> Structure | None:
        paths = [path for path in files.named(("deploy.yml",), depth=_DEPTH) if basename(dirname(path)) == "config"]
        found = [declared for path in paths if (declared := _declared(files, path))]
        return Structure(components=found) if found else None


def _declared(files: Files, path: str) -> Declared | None:
    """None also for what another tool calls so, and for a template that is no YAML before it is filled in."""
    try:
        document = load(files, path).mapping("the file")
        if not {"service", "image"} <= document.keys():
            return None
        clear = _section(_section(document, "env"), "clear")
        env = {name: node for name, node in clear.items() if env_name(name)}
        volumes = document["volumes"].items("volumes") if "volumes" in document else []
        kept = [(volume, node) for node in volumes if (volume := _volume(node.text("a volume")))]
    except InvalidComponent:
        return None
    clues = [Clue("volumes", volume.path, path, node.line) for volume, node in kept]
    clues += [Clue(f"env.{name}", node.raw, path, node.line) for name, node in env.items()]
    facts = {
        "volumes": tuple(volume for volume, _ in kept),
        "env": tuple(EnvVar(name=name, value=node.text(name)) for name, node in env.items()),
    }
    said = {name: value for name, value in facts.items() if value}
    return Declared("", dirname(dirname(path)) or ".", said, clues, hint=True) if said else None


def _section(document: dict[str, Node], name: str) -> dict[str, Node]:
    return document[name].mapping(name) if name in document else {}


def _volume(text: str) -> Volume | None:
    """`name:/path`; folders of the server's are none of ours."""
    name, _, path = text.partition(":")
    named = bool(name) and "/" not in name and path.startswith("/")
    return Volume(name=component_name(name), path=path.partition(":")[0]) if named else None
