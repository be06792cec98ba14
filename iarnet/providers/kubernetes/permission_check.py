"""Asks a cluster which of the provider's RBAC permissions are missing.

See https://kubernetes.io/docs/reference/access-authn-authz/authorization/#checking-api-access.
"""

import asyncio
import time
from collections.abc import Sequence

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import IarnetError
from iarnet.models.provider import MissingPermission, ProviderHealth
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.permissions import Rule, list_rules

_REVIEW_PATH = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
_CONCURRENT_REVIEWS = 8


async def check_access(client: KubernetesClient, options: KubernetesOptions) -> ProviderHealth:
    """Contact the cluster now, and check every permission. Never raises.

    A cluster that denies a required permission is reported as unreachable, because it cannot be used.
    """
    try:
        await client.get_version()  # the first request includes importing the client
        started = time.monotonic()
        version = await client.get_version()
        latency_s = time.monotonic() - started
        missing = await list_missing_permissions(client, options)
    except IarnetError as error:
        return ProviderHealth(reachable=False, problem=error.message, hint=error.hint)
    health = ProviderHealth(reachable=True, latency_s=latency_s, version=version, missing_permissions=missing)
    if not (required := [permission for permission in missing if not permission.feature]):
        return health
    role = "ClusterRole" if options.namespace_per_app else "Role"
    problem = f"The account lacks RBAC permissions {required[0].scope}: {_summarize(required)}."
    hint = f"Add these verbs to the account's {role}. docs/kubernetes.md lists all permissions."
    return health.model_copy(update={"reachable": False, "problem": problem, "hint": hint})


async def list_missing_permissions(
    client: KubernetesClient, options: KubernetesOptions
) -> tuple[MissingPermission, ...]:
    """Return the denied verbs of each rule that has any. Raises `ProviderUnavailable`."""
    slots = asyncio.Semaphore(_CONCURRENT_REVIEWS)
    failures: list[IarnetError] = []

    async def review(rule: Rule) -> MissingPermission:
        namespace = "" if rule.is_cluster_wide else options.shared_namespace
        denied: list[str] = []
        async with slots:
            try:
                denied = [v for v in rule.verbs if not failures and not await is_allowed(client, rule, v, namespace)]
            except IarnetError as error:
                failures.append(error)
        return MissingPermission(
            resource=rule.qualified_resource,
            verbs=tuple(denied),
            scope=f"in namespace {namespace}" if namespace else "cluster-wide",
            feature=rule.feature,
        )

    reviewed = await asyncio.gather(*map(review, list_rules(options)))
    if failures:
        raise failures[0]
    return tuple(permission for permission in reviewed if permission.verbs)


async def is_allowed(client: KubernetesClient, rule: Rule, verb: str, namespace: str) -> bool:
    """Return whether the account has one verb of a rule in a namespace, or cluster-wide for ""."""
    resource, _, subresource = rule.resource.partition("/")
    attributes = {
        "group": rule.group,
        "resource": resource,
        "subresource": subresource,
        "verb": verb,
        "namespace": namespace,
    }
    review = {
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SelfSubjectAccessReview",
        "spec": {"resourceAttributes": attributes},
    }
    answer = await client.request("POST", _REVIEW_PATH, body=review, action="check the account's permissions")
    return bool((answer.get("status") or {}).get("allowed"))


def _summarize(missing: Sequence[MissingPermission]) -> str:
    return "; ".join(f"{', '.join(permission.verbs)} on {permission.resource}" for permission in missing)
