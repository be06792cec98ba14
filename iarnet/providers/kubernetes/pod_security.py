"""The user and the capabilities with which a pod meets the `restricted` Pod Security Standard (decision 0310). Pure.

See https://kubernetes.io/docs/concepts/security/pod-security-standards/#restricted.
"""

import re

from iarnet.errors import ProviderRefused
from iarnet.models.component import TASK_CAPABILITIES, UNPRIVILEGED_CAPABILITIES
from iarnet.models.instance import InstanceSpec
from iarnet.models.registry import DOCKER_HUB, parse_image_reference
from iarnet.models.workload import is_task_app

_NUMERIC_USER = re.compile(r"0*[1-9][0-9]{0,8}(:[0-9]{1,9})?")
_ALLOWED_CAPABILITY = "NET_BIND_SERVICE"
# These images start as root or by a user's name, but run their server as this user, and can also be started as it.
_SERVER_USERS = {
    **dict.fromkeys(("postgres", "pgvector/pgvector", "redis", "mysql", "mariadb", "mongo", "rabbitmq"), "999:999"),
    "neo4j": "7474:7474",
    "memcached": "11211:11211",
    "chrislusf/seaweedfs": "1000:1000",
}
_ALPINE_SERVER_USERS = {"postgres": "70:70", "redis": "999:1000", "rabbitmq": "100:101"}


def is_unprivileged(user: str | None) -> bool:
    """Return whether a user is `UID` or `UID:GID`, and is not root."""
    return _NUMERIC_USER.fullmatch(user or "") is not None


def find_unprivileged_user(spec: InstanceSpec, image_user: str | None) -> str:
    """Return the numeric user other than root as which an instance can run, or "" if none is known.

    Args:
        spec: Its `user` is never replaced.
        image_user: The image's `USER`, or None if it is unknown.
    """
    if spec.user:
        user = spec.user.replace("root", "0")
        return user if is_unprivileged(user) else ""
    if image_user and is_unprivileged(image_user):
        return image_user
    if not spec.image:  # the leftover volume of a deleted application
        return ""
    reference = parse_image_reference(spec.image.partition("@")[0])
    name = reference.repository.removeprefix("library/") if reference.registry == DOCKER_HUB else ""
    return (_ALPINE_SERVER_USERS if "alpine" in reference.version else _SERVER_USERS).get(name, "")


def restrict_spec(spec: InstanceSpec, image_user: str | None, namespace: str) -> InstanceSpec:
    """Return the spec as it runs in a `restricted` namespace. If `image_user` is None, it may still have no user.

    The capabilities with which an entrypoint gives up root are dropped. They have no effect for another user.

    Raises:
        ProviderRefused: The instance needs root or a privileged capability.
    """
    policy = f"namespace {namespace} enforces the Pod Security Standard `restricted`"
    defaults = TASK_CAPABILITIES if is_task_app(spec.app) else UNPRIVILEGED_CAPABILITIES
    if privileged := [name for name in spec.capabilities if name not in defaults]:
        raise ProviderRefused(
            f"{spec.component} needs the capability {privileged[0]}, but {policy}.",
            where=spec.name,
            component=spec.component,
            hint="Remove the capability, or use another provider.",
        )
    user = find_unprivileged_user(spec, image_user)
    if not user and (spec.user or image_user is not None):
        name = (spec.user or image_user or "").partition(":")[0]
        who = "root" if name in ("", "0", "root") else f"the user {name}, whose ID only the image knows"
        raise ProviderRefused(
            f"{spec.component} runs {spec.image} as {who}, but {policy}.",
            where=spec.name,
            component=spec.component,
            hint=format_user_hint(spec.app, spec.component),
        )
    capabilities = tuple(name for name in spec.capabilities if name == _ALLOWED_CAPABILITY)
    return spec.model_copy(update={"user": user or None, "capabilities": capabilities})


def format_user_hint(app: str, component: str) -> str:
    """Return the next step for a workload that must not run as root."""
    option = "`--user 1000`" if is_task_app(app) else f"`--set {component}.user=1000`"
    return (
        f"If the program works without root, give it a numeric user with {option} or with `USER` in its Dockerfile. "
        "Otherwise use another provider."
    )
