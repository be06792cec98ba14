"""The next steps after a failed change of a resource, which refuses `iarnet retry`. Pure."""

import re

from iarnet.models.deployment import DeploymentFailure
from iarnet.models.resource_type import RESOURCE_COMPONENT

# Every type with a component has these settings.
_OVERRIDE = re.compile(
    rf"iarnet retry \S+ --set (?:{RESOURCE_COMPONENT}|member-\d|COMPONENT)\.(?=(?:cpu|memory|storage)=)"
)
_SENTENCE_END = re.compile(r"(?<=\.) (?=[A-Z])")


def adapt_failure(failure: DeploymentFailure, resource: str) -> DeploymentFailure:
    """Return a failure whose hint names `iarnet resources set` instead of `iarnet retry`.

    Advice to override something that is not a setting of a resource is left out.
    """
    command = f"iarnet resources set {resource}"
    hint = failure.hint.replace(f"iarnet deploy {resource} --no-fetch", command)
    sentences = _SENTENCE_END.split(_OVERRIDE.sub(f"{command} --set ", hint))
    kept = [each for each in sentences if each and "iarnet retry" not in each]
    if len(kept) < len(sentences) and not any(command in each for each in kept):
        kept.append(f"Fix the cause, then run `{command}`, and correct the settings if necessary.")
    if ".placement." in failure.hint:
        kept.append("To place a new resource elsewhere, delete it and create it again.")
    return failure.model_copy(update={"hint": " ".join(kept)})
