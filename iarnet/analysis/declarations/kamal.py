"""Detection of Kamal's `config/deploy.yml`, which new Rails applications include.

See https://kamal-deploy.org/docs/configuration/.
"""

from posixpath import basename, dirname

from iarnet.analysis.base import DeclarationResult, DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.declarations.compose.service_fields import is_valid_env_name
from iarnet.analysis.declarations.yaml_tree import YamlNode, load_yaml
from iarnet.errors import InvalidComponent
from iarnet.models.component import EnvVar, Volume

_MAX_DEPTH = 4


class KamalReader:
    """Reads volumes and environment variables from Kamal configurations. The server list is ignored."""

    name = "kamal"
    describes_whole_app = False

    def read(self, files: RepoFiles) -> DeclarationResult | None:
        """Return a hint for each project with a Kamal configuration, or None if there is none."""
        paths = [
            path
            for path in files.find_by_name(("deploy.yml",), depth=_MAX_DEPTH)
            if basename(dirname(path)) == "config"
        ]
        found = [declared for path in paths if (declared := _read_config(files, path))]
        return DeclarationResult(components=found) if found else None


def _read_config(files: RepoFiles, path: str) -> DeclaredComponent | None:
    """Read one file. Return None for another tool's `deploy.yml` or a template that is not valid YAML."""
    try:
        document = load_yaml(files, path).mapping("the file")
        if not {"service", "image"} <= document.keys():
            return None
        clear = _section(_section(document, "env"), "clear")
        env = {name: node for name, node in clear.items() if is_valid_env_name(name)}
        volumes = document["volumes"].items("volumes") if "volumes" in document else []
        named_volumes = [(volume, node) for node in volumes if (volume := _volume(node.text("a volume")))]
    except InvalidComponent:
        return None
    evidence = [FieldEvidence("volumes", volume.path, path, node.line) for volume, node in named_volumes]
    evidence += [FieldEvidence(f"env.{name}", node.raw, path, node.line) for name, node in env.items()]
    facts = {
        "volumes": tuple(volume for volume, _ in named_volumes),
        "env": tuple(EnvVar(name=name, value=node.text(name)) for name, node in env.items()),
    }
    non_empty = {name: value for name, value in facts.items() if value}
    return DeclaredComponent("", dirname(dirname(path)) or ".", non_empty, evidence, hint=True) if non_empty else None


def _section(document: dict[str, YamlNode], name: str) -> dict[str, YamlNode]:
    return document[name].mapping(name) if name in document else {}


def _volume(text: str) -> Volume | None:
    """Parse `name:/path`. Return None for a bind mount of a server directory."""
    name, _, path = text.partition(":")
    is_named = bool(name) and "/" not in name and path.startswith("/")
    return Volume(name=to_component_name(name), path=path.partition(":")[0]) if is_named else None
