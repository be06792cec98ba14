"""Errors and hints for failed builds."""

import re

from iarnet.builds.build_log import BuildLog
from iarnet.errors import BuildFailed, IarnetError, ImageUnavailable
from iarnet.models.image import BuildRequest

_HINTS = (
    (
        r"requires BuildKit|[Uu]nknown (flag|instruction)",
        "The Dockerfile uses a feature that this engine doesn't support. Update Docker, or rewrite the step.",
    ),
    (
        r"^(COPY|ADD) failed|not found in build context|no source files|compute cache key|calculate checksum",
        "The file is not in the build context, or .dockerignore excludes it.",
    ),
    (r"no active sessions", "Build secrets are not supported. Pass the value as a build argument."),
    (r"[Nn]o space left on device", "Free disk space on the engine's host, for example with `docker system prune`."),
    (
        r"\bcode: 137|[Oo]ut of memory|heap limit",
        "The step ran out of memory. Add memory to the engine's host, or run fewer builds concurrently.",
    ),
    (
        r"requires go >= |requires rustc |release version \d+ not supported|requires a different Python"
        r"|engine \"node\" is incompatible|NETSDK1045",
        "The base image is older than the project requires. Pull it again on the engine's host, or set "
        "a newer one in builds.base_images.",
    ),
    (r"certificate|CERT_|SSL", "The step doesn't trust a server's certificate. Set builds.ca_bundle."),
    (
        r"[Tt]emporary failure|[Cc]ould not resolve|ENOTFOUND|EAI_AGAIN|ETIMEDOUT|no such host|unreachable",
        "The step can't reach a server. Check builds.network and builds.proxy.",
    ),
    (r"\bcode: 127|not found", "The step runs a command that is not in the base image."),
)
_LINE = re.compile(r"parse error (?:on )?line (\d+)")
_NO_IMAGE = re.compile(
    r"pull access denied|manifest (for .* )?(unknown|not found)|repository does not exist|no such host|dial tcp"
    r"|not found: manifest|toomanyrequests|Client\.Timeout|unauthorized|invalid reference format|lookup .* on ",
)


def build_failed_error(request: BuildRequest, build_log: BuildLog, bases: tuple[str, ...]) -> IarnetError:
    """Return the error for a failed build: `ImageUnavailable` for a missing base image, else `BuildFailed`."""
    log, where = build_log.finish(), dockerfile_location(request)
    if build_log.instruction == "FROM" and _NO_IMAGE.search(build_log.error):
        image = next((base for base in bases if base in build_log.step), build_log.step.split()[-1])
        return ImageUnavailable(
            f"Pulling base image {image} of {request.component} failed: {build_log.error}",
            where=where,
            hint="Check the image name, load the image on the engine, or set a replacement in builds.base_images.",
            component=request.component,
            log=log,
        )
    if not build_log.step or _LINE.search(build_log.error):
        return build_rejected_error(request, build_log.error, log)
    step = build_log.step.removeprefix("Step ")
    return BuildFailed(
        f"The build of {request.component} failed at step {step}: {build_log.error}",
        where=where,
        hint=_hint("\n".join((build_log.error, *log))),
        component=request.component,
        log=log,
    )


def build_rejected_error(request: BuildRequest, message: str, log: tuple[str, ...] = ()) -> BuildFailed:
    """Return the error for a build that the engine rejected before its first step."""
    line = _LINE.search(message)
    where = f"{dockerfile_location(request)}:{line[1]}" if line else dockerfile_location(request)
    return BuildFailed(
        f"The build of {request.component} failed: {message}",
        where=where,
        hint=_hint(message),
        component=request.component,
        log=log,
    )


def dockerfile_location(request: BuildRequest) -> str:
    """Return the Dockerfile's path, or a description of the generated one, for an error's location."""
    return request.build.dockerfile or "the generated Dockerfile"


def _hint(text: str) -> str:
    matches = (hint for pattern, hint in _HINTS if re.search(pattern, text, re.MULTILINE))
    return next(matches, "See the last lines of the build log for the cause.")
