"""Inputs and results of the workflows that deploy and delete resources, and of their activities."""

from typing import Literal

from iarnet.models.base import AppName, Value, WorkflowRequest
from iarnet.models.managed_resource import ManagedResource, ResourceConfig
from iarnet.models.workflow_io import ChangeRequest


class DeployResourceRequest(WorkflowRequest):
    """Input of `DeployResource` and `UpgradeResource`. `settings` holds only those that change.

    `force` continues without the data on unreachable providers.
    """

    resource: AppName
    settings: ResourceConfig = {}
    force: bool = False


class DeleteResourceRequest(WorkflowRequest):
    """Input of `DeleteResource`."""

    resource: AppName
    keep_data: bool = True


class ResourceResult(Value):
    """Result of `DeployResource`, `UpgradeResource` and `DeleteResource`."""

    resource: AppName
    notes: tuple[str, ...] = ()


class ResourceDeployment(Value):
    """How a resource reaches new settings.

    Attributes:
        resource: The resource as it will be.
        change: The deployment of its application; None if a plugin deploys it.
        upgrade: How its data reaches another major version, if it has to or an upgrade is incomplete.
        read_address: When its bindings get another address for reads: `before` its replicas are removed, or `after`
            the change.
    """

    resource: ManagedResource
    change: ChangeRequest | None = None
    upgrade: Literal["in-place", "restore"] | None = None
    previous_settings: ResourceConfig = {}
    read_address: Literal["before", "after"] | None = None


class ResourceDeletion(Value):
    """The steps that remain once a resource is marked for deletion."""

    has_app: bool
    needs_plugin: bool
