"""Wiring of `iarnet.planning`."""

from functools import partial

from activities.certificates import ensure_certificate_watch
from activities.planning import PlanningActivities
from iarnet.analysis.overrides import apply_overrides
from iarnet.apps.default_domains import DefaultDomains
from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.apps.prepare.revisions import RevisionResolver
from iarnet.apps.settings.planner import SettingsPlanner
from iarnet.planning.publish_policy import PublishPolicy
from iarnet.providers.builds.image_tags import name_built_image
from iarnet.store.placement_context import PlacementContexts
from workers.adapters.analysis import create_analyzer
from workers.adapters.gateways import create_borrowed_domains
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_planning(node: NodeAdapters) -> Wiring:
    """Wire the activities that resolve, place and plan a change."""
    settings, store = node.settings, node.store
    docker = settings.docker
    allowed_ports = docker.port_range if docker.publish_ports else None
    policy = PublishPolicy(
        docker.publish_address,
        allowed_ports,
        docker.network_pool,
        settings.gateway.reserved_ports,
        bool(settings.base_domain),
    )
    revisions = create_revision_resolver(node)
    planning = PlanningActivities(
        store,
        node.providers,
        HostPortAllocator(
            store.ledger,
            docker.port_range,
            policy,
            store.projects,
            create_borrowed_domains(settings, store).are_only_users,
        ),
        revisions,
        node.owner,
        settings.node_name,
        node.clock,
        settings.gateway.https_port,
        node.builder,
        PlacementContexts(store, settings.node_name, settings.placement_context),
        retention=settings.retention.to_policy(),
        default_domains=DefaultDomains(
            store, partial(ensure_certificate_watch, node.client, changed=True), settings.default_domains
        ),
        list_replicas=node.inference.catalog.list_known_replicas,
        record_replacements=node.control.standby.record_replacements,
        settings=SettingsPlanner(
            store=store,
            sources=node.sources,
            catalog=node.resource_catalog,
            revisions=revisions,
            clock=node.clock,
            has_gateway=settings.gateway.enabled,
        ),
    )
    return Wiring(shared=[planning.prepare_change], node_local=[planning.select_providers])


def create_revision_resolver(node: NodeAdapters) -> RevisionResolver:
    """Return a resolver with the node's analyzer and settings for builds."""
    settings, store = node.settings, node.store
    analyzer = create_analyzer(settings, node.sources)
    name_image = partial(name_built_image, args=settings.builds.args, base_images=settings.builds.base_images)
    return RevisionResolver(
        store,
        node.sources,
        node.secrets,
        name_image,
        apply_overrides,
        node.clock,
        analyzer,
        node.providers,
        node.builder,
        node.control.standby.list_members,
    )
