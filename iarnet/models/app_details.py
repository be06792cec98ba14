"""The stored records that an application's status is derived from."""

from dataclasses import dataclass
from datetime import datetime

from iarnet.models.analysis import Analysis
from iarnet.models.app import App, Revision
from iarnet.models.deployment import Deployment
from iarnet.models.instance import Instance
from iarnet.models.traffic import Service
from iarnet.models.volume import VolumeRecord


@dataclass(frozen=True, kw_only=True)
class AppDetails:
    """An application with its current records.

    Attributes:
        revision: The running revision, or the latest if none is running.
        instance_revisions: The revisions of `instances`, by number.
        analysis: The analysis of the latest import with the stored variables, or else without any.
        deployment: The latest deployment.
        last_deployed_at: When the latest successful deployment of a revision ended.
        entry_providers: The entry provider of each published component after the last successful change. Empty if
            all services are on the local provider.
        urls: The URL of each component under the base domain, if it has a certificate.
    """

    app: App
    revision: Revision | None
    instance_revisions: dict[int, Revision]
    analysis: Analysis | None
    deployment: Deployment | None
    last_deployed_at: datetime | None
    instances: list[Instance]
    services: list[Service]
    volumes: list[VolumeRecord]
    entry_providers: dict[str, str]
    urls: dict[str, str]
