"""The interface of the storage of the service registry."""

from datetime import datetime
from typing import Protocol

from iarnet.models.project import ProjectFilter
from iarnet.models.service_registry import ServiceConfig, ServiceConfigUpdate, ServiceId, ServiceRegistration


class ServiceRepository(Protocol):
    """External services, and the configuration and the key of any service.

    A configuration and a key are deleted with the registration, application or resource behind their service. Every
    write sends a change notice of the kind `service`, whose name is the project's.
    """

    async def register(self, registration: ServiceRegistration) -> None:
        """Create or replace a registration.

        Raises:
            NotFound: The project does not exist.
            Conflict: The project has too many external services.
        """
        ...

    async def renew(self, service: ServiceId, now: datetime) -> None:
        """Start a registration's TTL again. Raises `NotFound`, or `Conflict` if it has no TTL."""
        ...

    async def deregister(self, service: ServiceId) -> None:
        """Delete a registration. Raises `NotFound`."""
        ...

    async def list_registrations(self, projects: ProjectFilter = None) -> list[ServiceRegistration]:
        """Return the registrations of the projects, including expired ones."""
        ...

    async def find_registration(self, service: ServiceId) -> ServiceRegistration | None:
        """Return a registration, or None."""
        ...

    async def append_config(
        self, service: ServiceId, update: ServiceConfigUpdate, *, actor: str, now: datetime
    ) -> ServiceConfig:
        """Store and return the next version, or return the newest one if it has these values.

        Raises:
            Conflict: The newest version is not the expected one.
            NotFound: The project, application or resource does not exist.
        """
        ...

    async def list_configs(
        self, service: ServiceId, *, after: int = 0, limit: int | None = None
    ) -> list[ServiceConfig]:
        """Return the kept versions above `after`, newest first."""
        ...

    async def map_config_versions(self, projects: ProjectFilter = None) -> dict[ServiceId, int]:
        """Return the newest version of each service that has a configuration."""
        ...

    async def set_key_salt(self, service: ServiceId, salt: str | None) -> None:
        """Store or delete the random value from which a service's key is derived. Raises `NotFound`."""
        ...

    async def map_key_salts(self) -> dict[ServiceId, str]:
        """Return the salts of all exposed services."""
        ...

    async def announce(self, project: str) -> None:
        """Send a change notice for something that is not stored, such as the health of an endpoint."""
        ...
