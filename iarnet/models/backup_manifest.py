"""The manifest with which a backup describes itself in its target (decision 0262).

It holds secret values, so it is never the input or the result of an activity, nor a response of the API.
"""

import re
from typing import Self

from pydantic import ConfigDict, Field, model_validator

from iarnet.models.app import AppOverrides
from iarnet.models.app_configuration import AppConfiguration
from iarnet.models.backup import Backup, BackupId, StoredStream
from iarnet.models.base import AppName, ComponentName, Value
from iarnet.models.component import EnvName, ImageVolumes, Volume
from iarnet.models.credential import CredentialScope
from iarnet.models.managed_resource import ManagedKind
from iarnet.models.source import SourceSnapshot

MANIFEST_VERSION = 1
"""Increases when a field is removed or changes its meaning. An unknown field also counts as a newer version."""

_VOLUME_KEY = re.compile(r"[a-z0-9][a-z0-9_-]{0,60}/[a-z0-9][a-z0-9_.-]{0,100}")


class ComponentState(Value):
    """The state that a component has from earlier deployments, which does not follow from its source.

    Attributes:
        digest: The digest to which `image` is pinned. An image ID would name any image on the engine.
        is_superseded: It is a job that must not run, because a newer version of it has changed the data.
        kept_keys: The public keys that it keeps instead of generated ones, by variable. Null is the code's default.
    """

    volumes: tuple[Volume, ...] = ()
    image_volumes: ImageVolumes = ImageVolumes()
    image: str = ""
    digest: str = Field(default="", pattern=r"^(sha256:[0-9a-f]{64})?$")
    is_superseded: bool = False
    kept_keys: dict[EnvName, str | None] = Field(default={}, exclude_if=lambda keys: not keys)

    @model_validator(mode="after")
    def _check_keys(self) -> Self:
        keys = [(each.key, each.seed == "file") for each in self.volumes if each.key]
        keys += [(key, False) for key in self.image_volumes.keys.values()]
        keys += [(f"{owner}/image", False) for owner in [self.image_volumes.owner] if owner]
        # See `build_declared_volume_key` for why a file's volume must never be mounted as a directory.
        if not all(_VOLUME_KEY.fullmatch(key) and ("/file." in key) == is_file for key, is_file in keys):
            raise ValueError("a volume has an invalid key")
        return self


class RevisionInputs(Value):
    """The inputs from which a restore builds the revision again.

    Attributes:
        archive: The files of the commit. Null if the node could not get them.
        undeployed: The components that a partial deployment has left out.
        outdated: Those that it has left on an earlier commit.
    """

    number: int = Field(ge=1, le=2**30)
    source: SourceSnapshot
    archive: StoredStream | None = None
    overrides: AppOverrides = AppOverrides()
    components: dict[ComponentName, ComponentState] = {}
    undeployed: tuple[ComponentName, ...] = ()
    outdated: tuple[ComponentName, ...] = ()


class BoundResource(Value):
    """A bound resource, with the backup of its data, or if it is external, with its address."""

    kind: ManagedKind
    type: str
    backup_id: BackupId | None = None
    url: str = ""
    password: str | None = Field(default=None, repr=False)


class BackupManifest(Value):
    """A backup's record, and everything but the data that its application needs.

    Attributes:
        configuration: Null if only the volumes of a deleted application were left.
        revision: Also null for a resource, which `backup.resource` describes.
        secrets: Values by stored name.
        credential_scope: The scope of the Git credential, which is among them.
    """

    model_config = ConfigDict(hide_input_in_errors=True)

    version: int = MANIFEST_VERSION
    backup: Backup
    configuration: AppConfiguration | None = None
    revision: RevisionInputs | None = None
    resources: dict[AppName, BoundResource] = {}
    secrets: dict[str, str] = Field(default={}, repr=False)
    credential_scope: CredentialScope | None = None

    @model_validator(mode="after")
    def _check_references(self) -> Self:
        if self.backup.status in ("running", "deleting"):
            raise ValueError("the backup has no result")
        if not all(_VOLUME_KEY.fullmatch(part.volume) for part in self.backup.parts if part.volume):
            raise ValueError("a volume has an invalid key")
        if self.configuration and {*self.configuration.bound_resources} != self.resources.keys():
            raise ValueError("the resources are not those of the bindings")
        return self
