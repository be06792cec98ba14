"""Restores service addresses after a user prunes the engine's networks."""

from collections.abc import Mapping

import structlog

from iarnet.errors import IarnetError, NotFound
from iarnet.providers.base import Provider
from iarnet.store.base import TrafficRepository

log = structlog.get_logger()


class ServiceNetworkRepairer:
    """Keeps the additional gateway addresses of one provider's services in place.

    Each such address has its own network without containers, which `docker system prune` removes as unused.
    """

    def __init__(self, provider: Provider, traffic: TrafficRepository) -> None:
        self._provider = provider
        self._traffic = traffic
        self._version = -1
        self._addresses: Mapping[tuple[str, int], str] = {}

    async def repair(self) -> None:
        """Re-create any missing address. Call it periodically."""
        version = await self._traffic.get_version()
        if version != self._version:
            services = await self._traffic.list_services(provider_id=self._provider.info.id)
            self._addresses = {(s.app, s.address_index): s.address for s in services if s.address_index}
            self._version = version
        for (app, address_index), address in self._addresses.items():
            await self._repair_address(app, address_index, address)

    async def _repair_address(self, app: str, address_index: int, address: str) -> None:
        try:
            found = await self._provider.ensure_network(app, address_index)
        except NotFound:
            # The app was removed from this provider in the meantime.
            return
        except IarnetError as error:
            log.warning("failed to restore service address", app=app, address=address, problem=error.message)
            return
        if found.address != address:
            hint = "Free the address, or redeploy the app."
            log.warning("service address taken by another network", app=app, address=address, hint=hint)
