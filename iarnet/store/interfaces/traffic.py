"""The store's interface for routes, endpoints and domains."""

from collections.abc import Sequence
from typing import Protocol

from iarnet.models.app_traffic import AppMesh, AppTraffic, BorrowedTraffic
from iarnet.models.domains import AcmeChallenge, Certificate, Domain
from iarnet.models.firewall import AppLink
from iarnet.models.traffic import Endpoint, EndpointState, Route, Service


class TrafficRepository(Protocol):
    """Storage of services, endpoints and routes. Every write increments the traffic version."""

    async def set_services(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Replace an app's services on a provider, and delete the endpoints that no longer have one.

        Raises:
            NotFound: The app was deleted and `services` is not empty.
        """
        ...

    async def list_services(self, app: str | None = None, provider_id: str | None = None) -> list[Service]:
        """Return the services, sorted by name."""
        ...

    async def put_endpoint(self, endpoint: Endpoint) -> None:
        """Store an endpoint, replacing the one with the same instance and provider."""
        ...

    async def set_endpoint_state(self, instance: str, state: EndpointState, provider_id: str | None = None) -> None:
        """Set the state of an instance's endpoint on one provider, or on all. Unknown instances are ignored."""
        ...

    async def set_endpoint_weight(self, instance: str, weight: int) -> None:
        """Set the weight of an instance's endpoint. Unknown instances are ignored."""
        ...

    async def list_endpoints(self, app: str | None = None, provider_id: str | None = None) -> list[Endpoint]:
        """Return the endpoints, sorted by instance."""
        ...

    async def list_endpoint_addresses(self, provider_id: str) -> set[str]:
        """Return the addresses of the instances that are endpoints on a provider, including borrowed ones."""
        ...

    async def delete_endpoint(self, instance: str, provider_id: str | None = None) -> None:
        """Delete an instance's endpoint on one provider, or on all. Unknown instances are ignored."""
        ...

    async def put_route(self, route: Route) -> None:
        """Store a route by its ID, or raise `AlreadyExists` if another app uses the ID."""
        ...

    async def list_routes(self, app: str | None = None) -> list[Route]:
        """Return the routes, sorted by ID."""
        ...

    async def delete_route(self, id: str) -> None:
        """Delete a route, or raise `NotFound`."""
        ...

    async def get_app_traffic(self, app: str, provider_id: str) -> AppTraffic:
        """Return the configuration of an app on a provider, whether the app is this node's or borrowed."""
        ...

    async def list_app_traffic(self, provider_id: str) -> dict[str, AppTraffic]:
        """Return the configurations of all apps on a provider, by app name. Empty ones are omitted."""
        ...

    async def is_gateway_used(self, provider_id: str) -> bool:
        """Return whether any app has a service on the provider's gateway."""
        ...

    async def set_mesh(self, app: str, mesh: AppMesh | None) -> None:
        """Store or delete the gateways of an app that spans several. Raises `NotFound` if the app was deleted."""
        ...

    async def list_meshes(self, app: str | None = None) -> dict[str, AppMesh]:
        """Return the gateways of the apps that span several, by app name."""
        ...

    async def put_borrowed(self, borrowed: BorrowedTraffic) -> None:
        """Store the configuration of another node's app, replacing the one with the same name."""
        ...

    async def get_borrowed(self, name: str) -> BorrowedTraffic | None:
        """Return the configuration of another node's app, if it has one."""
        ...

    async def list_borrowed(self, provider_id: str) -> list[BorrowedTraffic]:
        """Return the configurations of other nodes' apps on a provider."""
        ...

    async def delete_borrowed(self, name: str) -> None:
        """Delete the configuration of another node's app. Unknown names are ignored."""
        ...

    async def delete_previous_model_links(
        self, provider_id: str, links: Sequence[AppLink], *, borrower_id: str = ""
    ) -> list[str]:
        """Delete the borrowed links to models that an adopter's `links` replace, because their controller is lost.

        `borrower_id` is the adopter, unless that is this node. Return the names of the changed configurations.
        """
        ...

    async def get_version(self) -> int:
        """Return the change counter of services, endpoints, routes and domains; 0 before the first write."""
        ...


class DomainRepository(Protocol):
    """Storage of domains, certificates and ACME challenges. Every write increments the traffic version."""

    async def put(self, domain: Domain) -> None:
        """Store a domain by its host, or raise `AlreadyExists` if another app uses the host."""
        ...

    async def require_available(self, domain: Domain) -> None:
        """Raise what `put` would raise for a host that is taken."""
        ...

    async def get(self, host: str) -> Domain:
        """Return a domain, or raise `NotFound`."""
        ...

    async def delete(self, host: str) -> None:
        """Delete a domain with its certificate and challenges, or raise `NotFound`."""
        ...

    async def set_problem(self, host: str, problem: str) -> None:
        """Set a domain's certificate error. Unknown hosts are ignored."""
        ...

    async def put_certificate(self, certificate: Certificate) -> None:
        """Replace a domain's certificate, or raise `NotFound` if the domain was deleted."""
        ...

    async def get_certificate(self, host: str) -> Certificate | None:
        """Return a domain's certificate, or None."""

    async def list_certificates(self) -> list[Certificate]:
        """Return all certificates, sorted by host."""
        ...

    async def put_challenge(self, challenge: AcmeChallenge) -> None:
        """Store a challenge by host and token, or raise `NotFound` if the domain was deleted."""
        ...

    async def list_challenges(self) -> list[AcmeChallenge]:
        """Return all challenges, sorted by host and token."""
        ...

    async def delete_challenges(self, host: str) -> None:
        """Delete a domain's challenges, if it has any."""
        ...

    async def list(self, app: str | None = None, *, with_console: bool = False) -> list[Domain]:
        """Return the domains of applications, and optionally the console's, sorted by host."""
        ...
