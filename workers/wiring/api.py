"""Wiring of the HTTP and gRPC APIs."""

from functools import partial

from api.access import create_authenticator
from api.context import ApiContext
from iarnet.access.identity.verifier import CredentialVerifier
from iarnet.analysis.service.project_paths import ProjectPathResolver
from iarnet.config.settings import Settings
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.upload import UploadLimits
from iarnet.network.base import NetworkControl
from iarnet.sources.code_repository import GitCodeRepository
from iarnet.sources.git import GitSourceStore
from iarnet.traffic.domain_servers import DomainServerLookup
from iarnet.traffic.service_registry.registry import ServiceRegistry
from workers.adapters import analysis
from workers.adapters.node import NodeAdapters
from workers.adapters.registries import create_registry_client
from workers.process.grpc_server import GrpcServers, LateApiContext
from workers.temporal import replay
from workers.temporal.database import check_database


def create_api_context(node: NodeAdapters, service_registry: ServiceRegistry) -> ApiContext:
    """Return the dependencies of the routes. The network must have started."""
    settings, supervisor, network = node.settings, node.supervisor, node.network.service
    providers = node.providers
    return ApiContext(
        store=node.store,
        audit=node.audit,
        rate_limiter=node.rate_limiter,
        temporal=node.client,
        providers=providers,
        secrets=node.secrets,
        registries=create_registry_client(settings, node.secrets),
        token=node.token,
        node=settings.node_name,
        owner=node.owner,
        namespace=settings.temporal.namespace,
        clock=node.clock,
        add_provider=supervisor.add,
        inspect_provider=supervisor.inspect,
        refresh_provider=supervisor.refresh,
        remove_provider=supervisor.remove,
        replay=partial(replay.replay_workflow, node.client),
        analyze=analysis.create_one_off_analyzer(settings, node.secrets).analyze,
        analyze_manifest=analysis.create_manifest_analyzer(settings, node.sources),
        list_refs=node.sources.list_refs,
        code=GitCodeRepository(node.sources),
        images=node.builder,
        resource_catalog=node.resource_catalog,
        network=network,
        leases=node.sharing.leases if network else None,
        adoption=node.control.adoption if network else None,
        forwarding=node.control.forwarding if network else None,
        tasks=node.tasks,
        inference=node.inference,
        groups=node.groups if network else None,
        membership=network.membership if network else None,
        gateway=node.gateway if settings.gateway.enabled else None,
        domain_servers=DomainServerLookup(
            node.store,
            node.gateways.all,
            LOCAL_PROVIDER_ID,
            partial(_get_own_host, network),
            settings.gateway.http_port,
            providers,
        ),
        service_registry=service_registry,
        http_port=settings.gateway.http_port,
        https_port=settings.gateway.https_port,
        authority=node.issuers.get_ca_certificate,
        temporal_ui_socket=node.temporal_ui_socket,
        allowed_hosts=settings.api_hosts,
        trace_viewer_url=settings.telemetry.viewer_url,
        backup_dir=settings.backup_dir,
        upload_limits=UploadLimits(
            max_bytes=settings.git.max_upload_size, max_project_bytes=settings.git.max_upload_storage
        ),
        shared_git_directory=settings.git.shared_directory,
        network_pool=settings.docker.network_pool,
        region=settings.agent.region,
        datacenter=settings.agent.datacenter,
        configured_policy=settings.scheduler.policy,
        host=node.host,
        log=node.log,
        controllers=node.runner,
        auth=settings.auth,
        check_temporal_database=None if settings.temporal.address else partial(check_database, settings.data_dir),
    )


def create_grpc_servers(
    settings: Settings, node: NodeAdapters | ApiContext, sources: GitSourceStore, api: LateApiContext
) -> GrpcServers:
    """Create the gRPC servers without starting them. Raises `InvalidConfig` if the TLS files cannot be read."""
    git = settings.git
    projects = ProjectPathResolver(
        settings.workspace_dir, node.store.revisions, sources, max_bytes=git.max_bytes, max_files=git.max_files
    )
    verifier = CredentialVerifier(node.store, node.secrets, node.clock, settings.auth)
    authenticate = create_authenticator(node.token, verifier.authenticate)
    return GrpcServers(settings, projects, authenticate, (node.audit, node.rate_limiter), api)


async def _get_own_host(network: NetworkControl | None) -> str:
    return (await network.describe_node()).address.rpartition(":")[0].strip("[]") if network else ""
