"""The `resources` section: monitoring of the host, and managed resources."""

import re
from typing import Annotated, Self

from pydantic import AfterValidator, Field, StringConstraints, model_validator

from iarnet.config.host import HostMonitorSettings
from iarnet.config.quantities import Seconds
from iarnet.config.sections import FilePath
from iarnet.models.resource_url import parse_resource_url

_NAME = re.compile(r"[a-z0-9]([a-z0-9_-]{0,38}[a-z0-9])?")


def _validate_urls(urls: dict[str, str]) -> dict[str, str]:
    for name, url in urls.items():
        if not _NAME.fullmatch(name):
            raise ValueError(f"has the name {name[:60]!r}; use up to 40 lowercase letters, digits, `-` and `_`")
        try:
            parse_resource_url(url)
        except ValueError as error:
            raise ValueError(f"is invalid: the URL of {name} {error}") from None
    return urls


_Urls = Annotated[dict[str, str], AfterValidator(_validate_urls)]
_PluginReference = Annotated[str, StringConstraints(pattern=r"^[\w.]+:[\w.]+$")]


class ResourceSettings(HostMonitorSettings):
    """The host's measurements, existing databases and stores, and additional resource types."""

    databases: _Urls = Field(default={}, repr=False, description="URLs of existing databases, by name")
    storage: _Urls = Field(default={}, repr=False, description="URLs or absolute paths of existing stores, by name")
    check_interval_s: Seconds = Field(
        default=15.0,
        ge=1,
        le=3600,
        alias="check_interval",
        description="time between health checks of external resources and those of plugins",
    )
    type_dir: FilePath | None = Field(default=None, description="directory with a YAML file for each additional type")
    plugins: tuple[_PluginReference, ...] = Field(
        default=(), description="classes that implement resource types, as `module:Class`"
    )

    @model_validator(mode="after")
    def _require_unique_names(self) -> Self:
        if len(self.urls) < len(self.databases) + len(self.storage):
            raise ValueError("uses a name twice in `databases` and `storage`; `_` and `-` count as the same")
        return self

    @property
    def urls(self) -> dict[str, str]:
        """The configured URLs by resource name, in which `_` has become `-`."""
        return {name.replace("_", "-"): url for name, url in (self.databases | self.storage).items()}
