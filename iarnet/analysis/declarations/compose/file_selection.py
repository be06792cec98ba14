"""Selection of Compose files with `COMPOSE_FILE`.

See https://docs.docker.com/compose/how-tos/environment-variables/envvars/#compose_file.
"""

import posixpath
import shlex

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import did_you_mean
from iarnet.analysis.declarations.compose.project_loader import COMPOSE_FILE_NAMES
from iarnet.analysis.declarations.compose.secret_variables import exposed_secret_error
from iarnet.analysis.declarations.interpolation import read_env_file
from iarnet.analysis.declarations.yaml_tree import get_yaml_node, load_yaml
from iarnet.errors import InvalidComponent, InvalidInput
from iarnet.models.variables import (
    COMPOSE_FILE,
    COMPOSE_PATH_SEPARATOR,
    COMPOSE_SETTINGS,
    DEFAULT_PATH_SEPARATOR,
    SECRET_REFERENCE,
)


def find_selected_compose_files(files: RepoFiles) -> tuple[str, ...]:
    """Return the files that `COMPOSE_FILE` lists, in the order in which they are merged; none if it is not set.

    The application's variable takes precedence over the top-level `.env`.

    Raises:
        InvalidInput: A file does not exist or is outside the repository, or a Compose setting is a secret.
    """
    top = files.base if files.exists(f"{files.base}/.env") else ""
    settings = {**(read_env_file(files, posixpath.join(top, ".env"), files.variables) or {}), **files.variables}
    for name in COMPOSE_SETTINGS:
        if SECRET_REFERENCE.search(settings.get(name, "")):
            raise exposed_secret_error(name, "the project's settings", name)
    value, separator = settings.get(COMPOSE_FILE, ""), settings.get(COMPOSE_PATH_SEPARATOR, "")
    is_committed = COMPOSE_FILE not in files.variables
    # `--compose-file` joins paths without knowing the separator that the repository sets.
    if not separator or not (is_committed or separator in value or COMPOSE_PATH_SEPARATOR in files.variables):
        separator = DEFAULT_PATH_SEPARATOR
    where = f"{COMPOSE_FILE} in .env" if is_committed else COMPOSE_FILE
    paths = (posixpath.join(top if is_committed else "", text) for text in value.split(separator) if text)
    return tuple(dict.fromkeys(_resolve_path(files, path, where) for path in paths))


def format_compose_file_options(files: RepoFiles, path: str) -> str:
    """Return the options that select a Compose file, or `""` if it has no services.

    A file with a service that has neither an image nor a build is merged into the default file next to it.
    """
    try:
        services = get_yaml_node(load_yaml(files, path), "services")
        specs = services.mapping("services").values() if services else ()
    except InvalidComponent:
        return ""
    is_complete = all(any(get_yaml_node(spec, key) for key in ("image", "build", "extends")) for spec in specs)
    defaults = [] if is_complete else files.find_by_name(COMPOSE_FILE_NAMES, posixpath.dirname(path) or ".", 1)
    paths = dict.fromkeys([*defaults[:1], path]) if specs else ()
    return " ".join(f"--compose-file {shlex.quote(each)}" for each in paths)


def _resolve_path(files: RepoFiles, text: str, where: str) -> str:
    path = posixpath.normpath(text)
    if path.startswith(("/", "~")) or path.split("/")[0] == "..":
        hint = "Pass --compose-file with a path relative to the application's directory in the repository."
        raise InvalidInput(f"Compose file {text!r} is outside the repository.", where=where, hint=hint)
    if not files.exists(path):
        known = [each for each in files.find_by_suffix((".yaml", ".yml"), depth=3) if "compose" in each]
        hint = f"Commit it, or choose another with --compose-file. {did_you_mean(path, known) if known else ''}"
        raise InvalidInput(f"Compose file {text!r} not found in the repository.", where=where, hint=hint.strip())
    return path
