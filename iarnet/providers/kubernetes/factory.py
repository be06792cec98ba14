"""Creation of Kubernetes providers, for the node's own cluster and from registrations."""

import asyncio
import tempfile
from collections.abc import Callable, Mapping
from contextlib import aclosing
from pathlib import Path
from typing import Any, get_origin
from urllib.parse import urlsplit

from pydantic import ValidationError

from iarnet.config.kubernetes import KubernetesOptions, KubernetesSettings
from iarnet.errors import InvalidInput
from iarnet.models.provider import ProviderInfo, ProviderRegistration
from iarnet.providers.base import Provider, SecretReader
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.credentials import (
    ClusterCredentials,
    ServiceAccount,
    StoredCredentials,
    TrustedKubeconfig,
)
from iarnet.providers.kubernetes.permission_check import list_missing_permissions

ProviderConstructor = Callable[[ProviderInfo, KubernetesClient, KubernetesOptions], Provider]

_CONNECTION_KEYS = ("context", "ca_cert", "in_cluster")
_SECRET_KEYS = ("kubeconfig", "token")
_WAYS_HINT = "Use one of --kubeconfig FILE, a URL with --token-file FILE, or --in-cluster."


class KubernetesProviderFactory:
    """Creates Kubernetes providers. Implements `ProviderFactory` and `RegistrationResolver`.

    Args:
        construct: Builds a provider from its description, client and options.
        secrets: Holds the credentials of registrations.
        service_account: That of the node's pod, if the node runs in a cluster.
    """

    def __init__(
        self, construct: ProviderConstructor, secrets: SecretReader, service_account: ServiceAccount | None = None
    ) -> None:
        self._construct = construct
        self._secrets = secrets
        self._service_account = service_account

    async def create_local(self, info: ProviderInfo, settings: KubernetesSettings) -> Provider:
        """Create the provider for the node's own cluster, without connecting to it.

        Raises:
            InvalidConfig: The configured kubeconfig cannot be read.
            PrerequisiteMissing: The service account cannot be read.
        """
        credentials = select_local_credentials(settings, self._service_account)
        return await self._create(info.model_copy(update={"labels": settings.labels}), credentials, settings)

    async def create_registered(
        self, info: ProviderInfo, registration: ProviderRegistration, directory: Path
    ) -> Provider:
        """Create the provider for a registered cluster, without connecting to it."""
        options = parse_options(registration.config)
        return await self._create(info, self._select_credentials(registration, directory), options)

    async def resolve_registration(self, registration: ProviderRegistration) -> ProviderRegistration:
        """Fill in the server and the namespaces, so that later changes to credentials cannot move applications.

        Each application gets a namespace of its own if no namespace is named and the account may create them.

        Raises:
            InvalidInput: The options or credentials are invalid.
            NotFound: A referenced secret doesn't exist.
            ProviderUnavailable: The cluster is unreachable or rejects the credentials.
        """
        options, config = parse_options(registration.config), registration.config
        directory = tempfile.TemporaryDirectory(prefix="iarnet-")
        try:
            credentials = self._select_credentials(registration, Path(directory.name))
            location = await credentials.locate()
            named = options.namespace or location.namespace
            needs_namespace = options.pull_secrets or options.cert_manager_issuer.startswith("Issuer/")
            is_open = not (named or options.service_account or needs_namespace or "namespace_per_app" in config)
            per_app = await _can_use_own_namespaces(registration.id, credentials) if is_open else None
        finally:
            await asyncio.to_thread(directory.cleanup)
        resolved = config | {
            "namespace": named or "default",
            "namespace_per_app": "true" if per_app or options.namespace_per_app else "false",
        }
        parse_options(resolved)
        url = "" if "in_cluster" in config else location.url
        return registration.model_copy(update={"url": url, "config": resolved})

    async def _create(
        self, info: ProviderInfo, credentials: ClusterCredentials, options: KubernetesOptions
    ) -> Provider:
        location = await credentials.locate()
        address = urlsplit(location.url)
        return self._construct(
            info.model_copy(update={"host": address.hostname or "", "port": address.port or 0}),
            KubernetesClient(info.id, credentials.load_configuration),
            fill_in_namespace(options, location.namespace),
        )

    def _select_credentials(self, registration: ProviderRegistration, directory: Path) -> ClusterCredentials:
        _validate_connection(registration)
        if "in_cluster" not in registration.config:
            return StoredCredentials(registration, self._secrets, directory)
        if self._service_account is None:
            raise InvalidInput(
                "This node does not run in a pod with a service account.",
                where="config.in_cluster",
                hint="Use --kubeconfig FILE, or a URL with --token-file FILE.",
            )
        return self._service_account


def select_local_credentials(
    settings: KubernetesSettings, service_account: ServiceAccount | None
) -> ClusterCredentials:
    """Return the configured kubeconfig, or else the service account. Raises `ValueError` if there is neither."""
    if settings.kubeconfig:
        return TrustedKubeconfig(settings.kubeconfig, settings.context)
    if service_account is None:
        raise ValueError("the node has no cluster of its own")
    return service_account


def fill_in_namespace(options: KubernetesOptions, default: str) -> KubernetesOptions:
    """Return the options with a namespace: their own, or else that of the credentials, or else `default`."""
    return options.model_copy(update={"namespace": options.namespace or default or "default"})


def parse_options(config: Mapping[str, str]) -> KubernetesOptions:
    """Parse a registration's `config`. A list is written as `a,b`, and a mapping as `a=1,b=2`.

    Raises:
        InvalidInput: A key is unknown or a value is invalid.
    """
    fields = KubernetesOptions.model_fields
    if unknown := sorted(config.keys() - {*fields, *_CONNECTION_KEYS}):
        raise InvalidInput(
            f"A Kubernetes provider has no option {unknown[0][:60]!r}.",
            where=f"config.{unknown[0][:60]}",
            hint=f"Its options are: {', '.join((*fields, *_CONNECTION_KEYS))}.",
        )
    try:
        return KubernetesOptions.model_validate(
            {key: _parse_value(text, fields[key].annotation) for key, text in config.items() if key in fields}
        )
    except ValidationError as error:
        problem = error.errors()[0]
        where = ".".join(["config", *map(str, problem["loc"][:1])])
        rule = problem["msg"].removeprefix("Value error, ").replace("Input should be", "must be")
        raise InvalidInput(
            f"Invalid {where}: {rule}.", where=where, hint="See docs/kubernetes.md for the valid values."
        ) from None


def _parse_value(text: str, annotation: Any) -> object:
    items = [item.strip() for item in text.split(",") if item.strip()]
    if get_origin(annotation) is dict:
        return {key: value for key, _, value in (item.partition("=") for item in items)}
    return items if get_origin(annotation) is tuple else text


def _validate_connection(registration: ProviderRegistration) -> None:
    """Require exactly one way to authenticate, and never send a credential to a server that it wasn't meant for."""
    config, secrets = registration.config, registration.secrets
    for key, name in secrets.items():
        if key not in _SECRET_KEYS:
            raise InvalidInput(f"A Kubernetes provider has no secret {key!r}.", where="secrets", hint=_WAYS_HINT)
        if not name.startswith(f"{registration.secret_prefix}/"):
            raise InvalidInput(
                f"The secrets of this cluster must be stored below {registration.secret_prefix}/.",
                where=f"secrets.{key}",
                hint="Use --kubeconfig FILE or --token-file FILE, which store them there.",
            )
    if len(secrets) + ("in_cluster" in config) != 1:
        raise InvalidInput("A Kubernetes provider requires exactly one credential.", where="config", hint=_WAYS_HINT)
    if "context" in config and "kubeconfig" not in secrets:
        raise InvalidInput("A context requires a kubeconfig.", where="config.context", hint=_WAYS_HINT)
    if "in_cluster" in config and (config["in_cluster"] != "true" or registration.url or "ca_cert" in config):
        raise InvalidInput(
            "in_cluster must be true, and takes no URL and no CA certificate.",
            where="config.in_cluster",
            hint="Remove them: the pod's own are used.",
        )


async def _can_use_own_namespaces(provider_id: str, credentials: ClusterCredentials) -> bool:
    async with aclosing(KubernetesClient(provider_id, credentials.load_configuration)) as client:
        missing = await list_missing_permissions(client, KubernetesOptions(namespace_per_app=True))
    return all(permission.feature for permission in missing)
