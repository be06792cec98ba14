"""Turning a component's source rewrites on and off, and describing them. Pure.

A rewrite that is turned off stays in the Dockerfile as a comment, so an override can turn it on again without another
analysis.
"""

import re
from collections.abc import Iterable, Iterator

from iarnet.models.analysis import REWRITE_OFF_WARNING, REWRITE_WARNING, AnalysisWarning
from iarnet.models.component import Component
from iarnet.models.source_rewrite import SourceRewrite

_OFF_PREFIX = "# rewrite_source=false: "
_CREDENTIAL = re.compile(r"(?<=[A-Z0-9]=)[^\s`]+|(?<=://)[^\s/@]+(?=@)")
"""The value of an environment variable in a script, or the user information of a URL."""


def apply_rewrite_setting(component: Component) -> Component:
    """Return the component with its rewrites on or off according to `rewrite_source`. Idempotent.

    Rewrites that cannot take effect, for example because the image is not built, are dropped.
    """
    if not component.rewrites:
        return component
    build, is_on = component.build, component.rewrite_source
    lines = [line.removeprefix(_OFF_PREFIX) for line in ((build and build.dockerfile_inline) or "").split("\n")]
    effective = "\n".join(line for line in lines if not (component.command and line.startswith("CMD ")))
    rewrites = tuple(each for each in component.rewrites if each.container_file or each.step in effective)
    if build and build.dockerfile_inline:
        steps = set() if is_on else {each.step for each in component.rewrites if each.step}
        text = "\n".join(_OFF_PREFIX + line if any(step in line for step in steps) else line for line in lines)
        build = build.model_copy(update={"dockerfile_inline": text})
    added = {each.container_file.path: each.container_file for each in rewrites if each.container_file}
    if is_on:
        files = tuple((added | {file.path: file for file in component.files}).values())
    else:
        files = tuple(file for file in component.files if file.path not in added)
    return component.model_copy(update={"build": build, "files": files, "rewrites": rewrites})


def replace_rewrite_warnings(
    warnings: Iterable[AnalysisWarning], components: Iterable[Component]
) -> tuple[AnalysisWarning, ...]:
    """Return `warnings` with one entry for each distinct rewrite of `components`, in place of earlier ones."""
    others = (warning for warning in warnings if warning.code not in (REWRITE_WARNING, REWRITE_OFF_WARNING))
    return (*others, *(warning for component in components for warning in _describe_rewrites(component)))


def mask_credentials(source: str) -> str:
    """Mask the credentials in source code for a warning, which is visible to roles that may not read the source."""
    return _CREDENTIAL.sub("***", source)


def _describe_rewrites(component: Component) -> Iterator[AnalysisWarning]:
    name, is_on = component.name, component.rewrite_source
    alike: dict[tuple[str, str], list[SourceRewrite]] = {}
    for rewrite in component.rewrites:
        alike.setdefault((rewrite.reason, _describe_change(rewrite)), []).append(rewrite)
    for (_, change), (rewrite, *others) in alike.items():
        places = ", ".join(each.file + (f":{each.line}" if each.line else "") for each in others)
        change += f" (also in {places})" if places else ""
        if is_on:
            outcome = f"IARNet {change}. Turn this off with `--set {name}.rewrite_source=false`."
        else:
            outcome = f"Change the source, or pass `--set {name}.rewrite_source=true`, which {change}."
        yield AnalysisWarning(
            code=REWRITE_WARNING if is_on else REWRITE_OFF_WARNING,
            message=f"{name}: {rewrite.reason}. {outcome}",
            file=rewrite.file,
            line=rewrite.line,
            severity="info" if is_on else "warning",
        )


def _describe_change(rewrite: SourceRewrite) -> str:
    change = f"replaces `{rewrite.old}` with `{rewrite.new}`" if rewrite.old else f"adds {rewrite.new}"
    return mask_credentials(change)
