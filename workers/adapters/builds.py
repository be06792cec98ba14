"""Connects the builders: those that this node uses, and those with which it builds for other members."""

from functools import partial

from iarnet.config.settings import Settings
from iarnet.errors import ImageUnavailable
from iarnet.federation.sharing.scoped_provider import MemberScopes
from iarnet.models.image import PeerBuildRequest
from iarnet.models.provider import ProviderInfo
from iarnet.network.base import PeerCalls, PeerMethods
from iarnet.providers.base import ImageNamespace, Providers
from iarnet.providers.builds.docker import DockerBuilder
from iarnet.providers.builds.limits import BuildLimiter
from iarnet.providers.builds.peer import PeerBuilder
from iarnet.providers.builds.pool import BuildEngine, BuilderPool
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from iarnet.providers.docker.metadata_filter import BuildFilters
from iarnet.providers.docker.provider import DockerProvider
from iarnet.providers.docker_engine.client import EngineAddress
from iarnet.providers.docker_engine.registries import PullCheck
from iarnet.providers.registries.credentials import RegistryCredentials
from iarnet.providers.registries.pull_access import PullAccess
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.sources.base import SourceStore
from iarnet.store.base import Clock, Store
from workers.adapters.analysis import create_downloader
from workers.adapters.registries import create_registry_client


def create_builder_pool(
    settings: Settings,
    store: Store,
    sources: SourceStore,
    secrets: EncryptedSecretStore,
    *,
    providers: Providers,
    calls: PeerCalls,
    clock: Clock,
    owner: str,
) -> BuilderPool:
    """Create the pool of a node's builders. Registered engines come before peers, and each kind is sorted by ID."""

    async def list_remote_engines() -> list[BuildEngine]:
        states = sorted(await store.providers.list_states(), key=lambda state: state.info.id)
        active = {state.info.id for state in states if state.status == "active"}
        engines = [p for p in providers.all() if isinstance(p, DockerProvider) and p.info.is_remote_engine]
        addresses: list[tuple[ProviderInfo, EngineAddress | PeerBuilder]] = [
            (engine.info, engine.connection) for engine in sorted(engines, key=lambda engine: engine.info.id)
        ]
        for info in (state.info for state in states):
            if info.is_peer_builder:
                addresses.append((info, create_peer_builder(settings, sources, secrets, clock, calls, info)))
        found = [BuildEngine(info.id, address, info.architecture, info.id in active) for info, address in addresses]
        # An owner could alter an image, so it must be trusted like one that builds.
        owners = [s.info for s in states if s.info.adopted_origin_id and s.info.trusted_with_secrets]
        claims = [each.claim for each in await store.controls.list() if each.is_adopted_here] if owners else []
        for info in (each for each in owners if each.id in active):
            if apps := frozenset(claim.app for claim in claims if claim.origin_id == info.adopted_origin_id):
                builder = create_peer_builder(settings, sources, secrets, clock, calls, info)
                found.append(BuildEngine(info.id, builder, info.architecture, adopted_apps=apps))
        return found

    registries = create_registry_client(settings, secrets)

    async def ask_registry(image: str, project: str) -> str:
        # An index has the same digest for all of its architectures.
        for architecture in sorted({state.info.architecture for state in await store.providers.list_states()}):
            if found := await registries.describe_image(image, architecture, project=project):
                return found.digest
        raise ImageUnavailable("The registry has no such image.", where=image, hint="Check the image name and tag.")

    check_pull = PullAccess(registries).require
    create = partial(create_builder, settings, sources, secrets, clock, check_pull=check_pull, owner=owner)
    return BuilderPool(create, list_remote_engines, check_pull, ask_registry)


def create_builder(
    settings: Settings,
    sources: SourceStore,
    secrets: EncryptedSecretStore,
    clock: Clock,
    address: EngineAddress,
    *,
    check_pull: PullCheck,
    owner: str = "",
) -> DockerBuilder:
    """Create the image builder of an engine, with the configured limits."""
    builds = settings.builds
    return DockerBuilder(
        address,
        sources,
        create_downloader(settings),
        clock=clock,
        allowlist=HostAllowlist(builds.allowed_hosts),
        credentials=RegistryCredentials(secrets).find,
        check_pull=check_pull,
        frontends=builds.frontends,
        network=builds.network,
        filters=BuildFilters(settings.egress, settings.gateway.image or DEFAULT_BASE_IMAGE),
        args=builds.args,
        base_images=builds.base_images,
        ca_bundle=builds.ca_bundle,
        proxy=builds.proxy,
        timeout_s=builds.timeout_s,
        min_free_bytes=settings.system_reserve.storage_bytes,
        data_dir=settings.data_dir,
        limiter=BuildLimiter(address, settings),
        get_redactor=secrets.get_redactor,
        owner=owner,
    )


def create_peer_builder(
    settings: Settings,
    sources: SourceStore,
    secrets: EncryptedSecretStore,
    clock: Clock,
    calls: PeerCalls,
    info: ProviderInfo,
) -> PeerBuilder:
    """Create the builder for a peer's provider. It does not attach the provider, which would start a monitor."""
    from iarnet.providers.peer.builds import PeerBuildClient
    from iarnet.providers.peer.connection import PeerConnection

    builds = settings.builds
    return PeerBuilder(
        PeerBuildClient(PeerConnection(calls, node_id=info.node_id, remote_id=info.remote_id, provider_id=info.id)),
        sources,
        clock=clock,
        credentials=RegistryCredentials(secrets).find,
        args=builds.args,
        base_images=builds.base_images,
        timeout_s=builds.timeout_s,
        get_redactor=secrets.get_redactor,
    )


def register_build_methods(
    methods: PeerMethods,
    scopes: MemberScopes,
    settings: Settings,
    *,
    sources: SourceStore,
    pool: BuilderPool,
    clock: Clock,
) -> None:
    """Answer other members' requests for builds, which are refused unless `sharing.builds` is on."""
    from iarnet.federation.sharing.builds import BorrowedBuilds

    builds = settings.builds

    def create(address: EngineAddress, namespace: ImageNamespace, build: PeerBuildRequest) -> DockerBuilder:
        # A borrower gets neither this node's credentials, build arguments and frontends, nor the host's network.
        return DockerBuilder(
            address,
            sources,
            create_downloader(settings),
            clock=clock,
            network="none" if builds.network == "none" else "",
            filters=BuildFilters(settings.egress.for_borrowers, settings.gateway.image or DEFAULT_BASE_IMAGE),
            args=build.args,
            base_images=build.base_images,
            ca_bundle=builds.ca_bundle,
            proxy=builds.proxy,
            timeout_s=builds.timeout_s,
            min_free_bytes=settings.system_reserve.storage_bytes,
            data_dir=settings.data_dir,
            limiter=BuildLimiter(address, settings),
            namespace=namespace,
        )

    service = BorrowedBuilds(
        scopes, settings.sharing, create, lock_target=pool.lock_target, timeout_s=builds.timeout_s
    )
    service.register(methods)
