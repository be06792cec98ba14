"""The places in a Compose file where a secret variable can be used."""

from collections.abc import Mapping

from iarnet.analysis.declarations.yaml_tree import YamlNode
from iarnet.errors import InvalidInput
from iarnet.models.variables import SECRET_REFERENCE

_SERVICE_FIELDS = (("environment",), ("command",), ("entrypoint",), ("healthcheck", "test"), ("build", "args"))
"""Fields that are only handed to the engine. Every other field is shown in plans or needed to compute them."""


def check_secret_usage(node: YamlNode, variables: Mapping[str, str], path: tuple[str, ...] = ()) -> None:
    """Check that an interpolated document uses secret variables only where they stay secret.

    Raises:
        InvalidInput: Another field, such as `image` or `ports`, refers to a secret variable.
    """
    if _can_hold_secret(path):
        return
    if isinstance(node.value, dict):
        for key, child in node.value.items():
            check_secret_usage(child, variables, (*path, key))
    elif isinstance(node.value, list):
        for child in node.value:
            check_secret_usage(child, variables, path)
    elif found := SECRET_REFERENCE.search(node.raw):
        for name in (name for name, value in variables.items() if value == found[0]):
            raise exposed_secret_error(name, ".".join(path), node.where)


def exposed_secret_error(name: str, field: str, where: str) -> InvalidInput:
    """Return the error for a secret variable that is used in a field where it cannot stay secret."""
    return InvalidInput(
        f"{name} is a secret, but its value cannot stay secret in {field}.",
        where=where,
        hint=f"Set {name} as a plain variable. Secrets can be used in environment, command, entrypoint, "
        "healthcheck.test, build.args, configs and secrets.",
    )


def _can_hold_secret(path: tuple[str, ...]) -> bool:
    # Extension fields have no effect of their own. What an alias takes from them is checked where it is used.
    if len(path) in (1, 3) and path[-1].startswith("x-"):
        return True
    if path[:1] == ("services",):
        return path[2:] in _SERVICE_FIELDS
    return path[:1] in (("configs",), ("secrets",)) and path[2:] == ("content",)
