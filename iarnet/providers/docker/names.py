"""Names of Docker objects. They include the owner, so installations that share an engine don't collide."""

from dataclasses import dataclass

from iarnet.models.project import DEFAULT_PROJECT


def bridge_name(network_id: str) -> str:
    """Return the name of the host's interface in a bridge network."""
    return f"br-{network_id[:12]}"


@dataclass(frozen=True)
class DockerNames:
    """Builds the Docker object names of the installation `owner`."""

    owner: str

    def container(self, instance: str) -> str:
        """Return the container name of an instance."""
        return f"{instance}.{self.owner}"

    def network(self, app: str, project: str = DEFAULT_PROJECT) -> str:
        """Return the name of an application's network. `project` is `InstanceSpec.network_project`."""
        # No application's name has an underscore.
        return f"iarnet-{app}.{self.owner}" if project == DEFAULT_PROJECT else f"iarnet-{app}_{project}.{self.owner}"

    def route_container(self, app: str) -> str:
        """Return the name of the short-lived container that changes an application's bridge."""
        return f"iarnet-route.{self.owner}.{app}"

    def bandwidth_container(self, instance: str) -> str:
        """Return the name of the short-lived container that limits an instance's bandwidth."""
        return f"iarnet-bandwidth.{self.owner}.{instance}"

    def sandbox_container(self, instance: str) -> str:
        """Return the name of the container that holds the network namespace of a gang's member."""
        return f"iarnet-sandbox.{self.owner}.{instance}"

    def overlay_container(self, instance: str) -> str:
        """Return the name of the short-lived container that connects a sandbox to its gang's overlay."""
        return f"iarnet-overlay.{self.owner}.{instance}"

    def volume(self, app: str, component: str, volume: str) -> str:
        """Return the usual name of a component's volume. `a-b` with `c` and `a` with `b-c` have the same one."""
        return f"iarnet-{app}-{component}-{volume}.{self.owner}"

    def fallback_volume(self, app: str, component: str, volume: str) -> str:
        """Return the name of a volume whose usual name belongs to another component. It is unambiguous."""
        # No application's or component's name has a dot.
        return f"iarnet.{app}.{component}.{volume}.{self.owner}"

    def gateway_container(self, provider_id: str) -> str:
        """Return the name of a provider's gateway container."""
        return f"iarnet-gateway.{self.owner}.{provider_id}"


def manifest_volume_name(volume: str) -> str:
    """Return the name of the volume that records which files were delivered to `volume`."""
    return f"{volume}.manifest"


def seeding_container_name(volume: str, role: str) -> str:
    """Return the name of a short-lived container that delivers files to `volume`."""
    return f"{volume}.seed-{role}"
