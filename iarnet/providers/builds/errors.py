"""Errors and hints for failed builds."""

import re
from collections.abc import Mapping

from iarnet.errors import BuildFailed, IarnetError, ImageUnavailable
from iarnet.models.image import BuildRequest
from iarnet.models.quantity import format_size
from iarnet.models.variables import LOCK_FILE_VARIABLE
from iarnet.providers.builds.build_log import BuildLog
from iarnet.providers.builds.limits import BuildLimits

_HINTS = (
    (
        r"requires BuildKit|[Uu]nknown (flag|instruction)",
        "The Dockerfile uses a feature that this engine doesn't support. Update Docker, or rewrite the step.",
    ),
    (
        r"^(COPY|ADD) failed|not found in build context|no source files|compute cache key|calculate checksum",
        "The file is not in the build context, or .dockerignore excludes it.",
    ),
    (
        r"no active sessions|secret \S+ not found|no SSH key|no ssh handler",
        "The step requires a secret that is not set. Set it with `--secret COMPONENT.build.ID=NAME`. SSH mounts are "
        "not supported; mount the key as a secret.",
    ),
    (
        r"\bE40[13]\b|\b401 (?:Unauthorized|Client Error)|Failed to replace env in config",
        "The step lacks a credential. Pass it as a build secret with `--secret COMPONENT.build.VARIABLE=NAME`.",
    ),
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
_OUT_OF_MEMORY = re.compile(r"\bcode: 137|\bKilled\b|signal: killed|SIGKILL|Cannot allocate memory")
_OUT_OF_PROCESSES = re.compile(
    r"(?i)can(?:'t|not) fork|(?:fork|thread).*Resource temporarily unavailable|spawn .*EAGAIN"
    r"|(?:create|start) (?:new )?(?:native |OS )?thread"
)
_LOCK_FILE_REFUSED = re.compile(
    r'Run "npm help ci"|Your lockfile needs to be updated|YN0028|ERR_PNPM_\w*LOCKFILE|lockfile is frozen'
)
"""The last words of npm, Yarn 1, later Yarn, pnpm and Bun when a lock file does not match `package.json`."""
_LINE = re.compile(r"parse error (?:on )?line (\d+)")


def build_failed_error(
    request: BuildRequest,
    build_log: BuildLog,
    unavailable: Mapping[str, tuple[str, str]],
    limits: BuildLimits | None = None,
) -> IarnetError:
    """Return the error for a failed build: `ImageUnavailable` for a missing base image, else `BuildFailed`.

    `unavailable` maps the placeholder of each image that could not be pulled to its name and the reason.
    """
    log, where = build_log.finish(), dockerfile_location(request)
    for placeholder, (image, reason) in unavailable.items():
        if build_log.instruction not in ("RUN", "COPY") and placeholder in f"{build_log.step} {build_log.error}":
            return base_image_error(request, image, reason, log)
    if not build_log.step or _LINE.search(build_log.error):
        return build_rejected_error(request, build_log.error, log)
    step = build_log.step.removeprefix("Step ")
    output = "\n".join((build_log.error, *log))
    return BuildFailed(
        f"The build of {request.component} failed at step {step}: {build_log.error}",
        where=where,
        hint=(limits and _explain_limit(output, limits)) or _explain_lock_file(request, log) or _hint(output),
        component=request.component,
        log=log,
    )


def base_image_error(request: BuildRequest, image: str, reason: str, log: tuple[str, ...] = ()) -> ImageUnavailable:
    """Return the error for an image that a build needs and that could not be pulled."""
    return ImageUnavailable(
        f"Pulling base image {image} of {request.component} failed: {reason}",
        where=dockerfile_location(request),
        hint="Check the image name, load the image on the engine, or set a replacement in builds.base_images. A "
        "private image requires `iarnet admin registries set`. "
        "If only the engine can resolve the registry's host, add "
        "it to builds.allowed_hosts.",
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


def _explain_limit(output: str, limits: BuildLimits) -> str:
    """Name the limit that a step's output points to. The kernel's counters are removed with the step's cgroup."""
    if _OUT_OF_PROCESSES.search(output):
        resource, limit = "processes", str(limits.processes)
    elif _OUT_OF_MEMORY.search(output):
        resource, limit = "memory", format_size(limits.memory_bytes)
    else:
        return ""
    return (
        f"The step ran out of {resource}: all builds on this engine share a limit of {limit}. Reduce its use, retry "
        f"when no other build runs, or raise builds.{resource} on the node that builds."
    )


def _explain_lock_file(request: BuildRequest, log: tuple[str, ...]) -> str:
    """Return the remedy for a refused lock file. Earlier lines may be from an attempt that the step has repeated."""
    if not _LOCK_FILE_REFUSED.search("\n".join(log[-12:])):
        return ""
    hint = "The lock file does not match package.json. Run the package manager's `install`, and commit the lock file."
    if request.build.dockerfile or request.build.is_custom:
        return hint
    return f"{hint} To let the build update it, deploy with `--env {LOCK_FILE_VARIABLE}=true`."


def _hint(text: str) -> str:
    matches = (hint for pattern, hint in _HINTS if re.search(pattern, text, re.MULTILINE))
    return next(matches, "See the last lines of the build log for the cause.")
