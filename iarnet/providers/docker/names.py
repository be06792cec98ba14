"""Names of Docker objects. They include the owner, so installations that share an engine don't collide."""

from dataclasses import dataclass


@dataclass(frozen=True)
class DockerNames:
    """Builds the Docker object names of the installation `owner`."""

    owner: str

    def container(self, instance: str) -> str:
        """Return the container name of an instance."""
        return f"{instance}.{self.owner}"

    def network(self, app: str, address_index: int = 0) -> str:
        """Return the name of an application's network, or of the empty network for an additional address."""
        primary = f"iarnet-{app}.{self.owner}"
        return f"{primary}.{address_index}" if address_index else primary

    def volume(self, app: str, component: str, volume: str) -> str:
        """Return the name of a component's volume."""
        return f"iarnet-{app}-{component}-{volume}.{self.owner}"

    def gateway_container(self, provider_id: str) -> str:
        """Return the name of a provider's gateway container."""
        return f"iarnet-gateway.{self.owner}.{provider_id}"
