# Generated from docs/schemas/openapi.json by `make openapi`. Do not edit.

from __future__ import annotations

from typing import Literal, NotRequired, TypeAlias, TypedDict, final


@final
class AccessListBody(TypedDict):
    add: NotRequired[list[str]]
    remove: NotRequired[list[str]]


@final
class AdoptBody(TypedDict):
    origin: NotRequired[str]


@final
class AdoptResult(TypedDict):
    app: str
    origin: str
    revision: int
    source: str
    missing_secrets: NotRequired[list[str]]
    notes: NotRequired[list[str]]


@final
class AdoptableApp(TypedDict):
    app: str
    origin: str
    origin_id: str
    controller: str
    revision: int
    is_adoptable: bool
    refusal: NotRequired[str]
    notes: NotRequired[list[str]]


@final
class AdoptableAppList(TypedDict):
    apps: list[AdoptableApp]


@final
class AlertTarget(TypedDict):
    project: NotRequired[str | None]
    app: NotRequired[str]
    component: NotRequired[str]
    subject: NotRequired[str]
    node: NotRequired[str]


@final
class AlertView(TypedDict):
    id: str
    rule: str
    severity: Literal['info', 'warning', 'critical']
    target: AlertTarget
    state: Literal['pending', 'firing', 'resolved']
    summary: str
    description: NotRequired[str]
    started_at: str
    resolved_at: NotRequired[str | None]
    resolution: NotRequired[str]
    is_silenced: bool


@final
class AllocatedModel(TypedDict):
    name: str
    node: str
    endpoint: str


@final
class AllocationTerms(TypedDict):
    request_id: str
    requester_id: NotRequired[str]
    task_type: NotRequired[str]
    preferred_models: NotRequired[list[str]]
    timeout_s: float
    duration_s: float
    waiting_since: str
    granted_at: NotRequired[str | None]
    expires_at: NotRequired[str | None]
    renew_until: NotRequired[str | None]


@final
class AnalysisBody(TypedDict):
    env: NotRequired[dict[str, str]]
    secret_env: NotRequired[dict[str, str]]
    compose_files: NotRequired[list[str]]
    url: str
    ref: NotRequired[str]
    credential: NotRequired[str | None]
    subdir: NotRequired[str]


@final
class AnalysisWarning(TypedDict):
    code: str
    message: str
    file: NotRequired[str | None]
    line: NotRequired[int | None]
    severity: NotRequired[Literal['info', 'warning']]


@final
class AnomalyCondition(TypedDict):
    for_s: NotRequired[float]
    keep_firing_s: NotRequired[float]
    type: Literal['anomaly']
    metric: Literal[
        'cpu_millis',
        'memory_bytes',
        'gpu_millis',
        'gpu_memory_bytes',
        'storage_bytes',
        'received_bytes_per_s',
        'sent_bytes_per_s',
        'requests_per_s',
        'error_share',
        'mean_s',
        'p95_s',
    ]
    direction: NotRequired[Literal['above', 'below', 'both']]
    deviations: NotRequired[float]


@final
class AppAccepted(TypedDict):
    workflow_id: str
    run_id: str
    url: NotRequired[str]
    follow: str
    app: str


@final
class AppAvailability(TypedDict):
    since: str
    until: str
    by_time: float | None
    worst_case_by_time: float | None
    by_requests: float | None
    up_s: float
    down_s: float
    stopped_s: float
    unobserved_s: float
    requests: int
    failed_requests: int
    app: str
    window: Literal['1h', '24h', '7d', '30d']


@final
class AppEvent(TypedDict):
    id: NotRequired[int]
    time: str
    app: str
    component: NotRequired[str]
    instance: NotRequired[str]
    kind: str
    actor: NotRequired[str]
    message: str
    data: NotRequired[dict[str, object]]


@final
class AppOverrides(TypedDict):
    values: NotRequired[dict[str, str]]
    secrets: NotRequired[dict[str, str]]
    observed: NotRequired[dict[str, str]]
    pending: NotRequired[list[str]]
    inherited: NotRequired[list[str]]


@final
class AppPatch(TypedDict):
    title: NotRequired[str | None]
    description: NotRequired[str | None]


@final
class AppTraffic(TypedDict):
    requests_per_s: float
    mean_s: float | None
    error_share: float | None


@final
class ApplicationHealthCheck(TypedDict):
    path: str
    port: int
    interval: float
    timeout: float


@final
class ApplicationPort(TypedDict):
    containerPort: int
    servicePort: int | None
    protocol: Literal['TCP', 'UDP']


@final
class ApplicationResources(TypedDict):
    cpu: float
    memory: float
    gpu: float
    storage: float


@final
class AttachServerBody(TypedDict):
    url: str
    key: NotRequired[str | None]
    name: NotRequired[str | None]


@final
class AuditCheckpoint(TypedDict):
    sequence: int
    hash: str


@final
class AuditRecord(TypedDict):
    time: str
    actor: str
    source: NotRequired[str]
    project: NotRequired[str]
    action: str
    target_kind: NotRequired[str]
    target: NotRequired[str]
    outcome: Literal['succeeded', 'failed', 'denied', 'unknown']
    details: NotRequired[dict[str, str]]
    sequence: int
    previous_hash: str
    hash: str
    signature: str


@final
class AuditRecordList(TypedDict):
    records: list[AuditRecord]
    next_before: int | None


@final
class AuditVerification(TypedDict):
    intact: bool
    checkpoint: AuditCheckpoint
    problem: NotRequired[str]


@final
class AutoscalerStatus(TypedDict):
    condition: NotRequired[Literal['pending', 'active', 'scaling', 'missing-metrics', 'backoff', 'paused']]
    message: NotRequired[str]
    replicas: NotRequired[int | None]
    desired_replicas: NotRequired[int | None]
    metrics: NotRequired[dict[Literal['cpu_percent', 'memory_percent', 'requests_per_s'], float]]
    evaluated_at: NotRequired[str | None]


@final
class Availability(TypedDict):
    since: str
    until: str
    by_time: float | None
    worst_case_by_time: float | None
    by_requests: float | None
    up_s: float
    down_s: float
    stopped_s: float
    unobserved_s: float
    requests: int
    failed_requests: int


@final
class AvailabilityList(TypedDict):
    apps: list[AppAvailability]


@final
class AvailabilityReport(TypedDict):
    since: str
    until: str
    by_time: float | None
    worst_case_by_time: float | None
    by_requests: float | None
    up_s: float
    down_s: float
    stopped_s: float
    unobserved_s: float
    requests: int
    failed_requests: int
    app: str
    window: Literal['1h', '24h', '7d', '30d']
    periods: list[Availability]


@final
class BackupOptions(TypedDict):
    app: str
    target: NotRequired[str | None]
    components: NotRequired[list[str]]


@final
class BackupTargetKey(TypedDict):
    key: str


@final
class BindingOptions(TypedDict):
    resource: NotRequired[str]
    model: NotRequired[str | None]
    components: NotRequired[list[str]]
    prefix: NotRequired[str]
    replaces: NotRequired[str | None]
    copy_data: NotRequired[bool | None]
    path: NotRequired[str | None]
    read_only: NotRequired[bool]


@final
class BindingStatus(TypedDict):
    app: str
    resource: str
    model: str | None
    state: Literal['active', 'pending', 'failed', 'copying', 'unbinding']
    message: NotRequired[str]
    components: list[str]
    variables: list[str]
    replaces: str | None
    path: str | None
    read_only: bool
    created_at: str
    created_by: str


@final
class BuildLogView(TypedDict):
    component: str
    lines: list[str]


@final
class CaCertificateView(TypedDict):
    certificate: str


@final
class Caller(TypedDict):
    name: str
    credential: Literal['node', 'password', 'oidc', 'api-token']
    groups: list[str]
    actions: list[
        Literal[
            'account.manage',
            'account.read',
            'alert.manage',
            'alert.read',
            'alert.silence',
            'analysis.run',
            'app.add_capabilities',
            'app.adopt',
            'app.configure',
            'app.create',
            'app.delete',
            'app.deploy',
            'app.discard',
            'app.exec',
            'app.move',
            'app.operate',
            'app.read',
            'audit.read',
            'audit.verify',
            'backup.create',
            'backup.manage',
            'backup.manage_targets',
            'backup.read',
            'backup.restore',
            'binding.manage',
            'binding.read',
            'code.read',
            'code.write',
            'cost.read',
            'credential.manage',
            'docs.read',
            'firewall.read',
            'firewall.write',
            'group.manage',
            'group.read',
            'lease.manage',
            'lease.read',
            'logs.read',
            'model.call',
            'model.manage',
            'network.invite',
            'network.manage',
            'network.read',
            'node.add_wildcard_domains',
            'node.attach_resources',
            'node.back_up',
            'node.impersonate',
            'node.manage_secrets',
            'node.notify_private',
            'node.prune',
            'node.read',
            'node.read_files',
            'node.read_logs',
            'node.store_backups',
            'peer.manage',
            'peer.read',
            'placement.simulate',
            'project.configure',
            'project.manage',
            'project.read',
            'provider.manage',
            'provider.read',
            'quota.manage',
            'quota.read',
            'registry.manage',
            'registry.read',
            'resource.bind',
            'resource.configure',
            'resource.create',
            'resource.delete',
            'resource.read',
            'resource.rotate',
            'role.read',
            'run.read',
            'run.replay',
            'secret.list',
            'secret.write',
            'service.call',
            'service.expose',
            'service.read',
            'service.register',
            'service.register_private',
            'service.renew',
            'service_config.read',
            'service_config.write',
            'signing_key.rotate',
            'task.exec',
            'task.manage',
            'task.read',
            'task.run',
            'task.run_process',
            'temporal.access',
            'traffic.read',
            'traffic.write',
            'user.manage',
            'user.read',
            'volume.delete',
            'volume.read',
        ]
    ]
    projects: dict[
        str,
        list[
            Literal[
                'account.manage',
                'account.read',
                'alert.manage',
                'alert.read',
                'alert.silence',
                'analysis.run',
                'app.add_capabilities',
                'app.adopt',
                'app.configure',
                'app.create',
                'app.delete',
                'app.deploy',
                'app.discard',
                'app.exec',
                'app.move',
                'app.operate',
                'app.read',
                'audit.read',
                'audit.verify',
                'backup.create',
                'backup.manage',
                'backup.manage_targets',
                'backup.read',
                'backup.restore',
                'binding.manage',
                'binding.read',
                'code.read',
                'code.write',
                'cost.read',
                'credential.manage',
                'docs.read',
                'firewall.read',
                'firewall.write',
                'group.manage',
                'group.read',
                'lease.manage',
                'lease.read',
                'logs.read',
                'model.call',
                'model.manage',
                'network.invite',
                'network.manage',
                'network.read',
                'node.add_wildcard_domains',
                'node.attach_resources',
                'node.back_up',
                'node.impersonate',
                'node.manage_secrets',
                'node.notify_private',
                'node.prune',
                'node.read',
                'node.read_files',
                'node.read_logs',
                'node.store_backups',
                'peer.manage',
                'peer.read',
                'placement.simulate',
                'project.configure',
                'project.manage',
                'project.read',
                'provider.manage',
                'provider.read',
                'quota.manage',
                'quota.read',
                'registry.manage',
                'registry.read',
                'resource.bind',
                'resource.configure',
                'resource.create',
                'resource.delete',
                'resource.read',
                'resource.rotate',
                'role.read',
                'run.read',
                'run.replay',
                'secret.list',
                'secret.write',
                'service.call',
                'service.expose',
                'service.read',
                'service.register',
                'service.register_private',
                'service.renew',
                'service_config.read',
                'service_config.write',
                'signing_key.rotate',
                'task.exec',
                'task.manage',
                'task.read',
                'task.run',
                'task.run_process',
                'temporal.access',
                'traffic.read',
                'traffic.write',
                'user.manage',
                'user.read',
                'volume.delete',
                'volume.read',
            ]
        ],
    ]
    expires_at: str | None


@final
class CatalogService(TypedDict):
    key: str
    kind: Literal['web', 'api', 'worker', 'database', 'cache', 'queue', 'job', 'static']
    image: str


@final
class ChangeBody(TypedDict):
    env: NotRequired[dict[str, str]]
    secret_env: NotRequired[dict[str, str]]
    compose_files: NotRequired[list[str]]
    components: NotRequired[list[str]]
    settings: NotRequired[dict[str, str]]
    secrets: NotRequired[dict[str, str]]
    on_failure: NotRequired[Literal['rollback', 'hold', 'auto']]
    fetch: NotRequired[bool]
    commit: NotRequired[str | None]
    orphan_volumes: NotRequired[bool]
    keep_containers: NotRequired[bool]
    force: NotRequired[bool]
    skip_rollout: NotRequired[bool]
    strict: NotRequired[bool]
    pull: NotRequired[bool]
    no_cache: NotRequired[bool]
    force_recreate: NotRequired[bool]


@final
class Charge(TypedDict):
    provider_id: str
    item: Literal['core_hours', 'memory_gib_hours', 'gpu_hours']
    quantity: str
    unit_price: float
    amount: str


@final
class Checkpoint(TypedDict):
    attempt: int
    time: str
    snapshot: str
    size_bytes: int
    sha256: str
    versions: NotRequired[str]


@final
class CircuitBreaker(TypedDict):
    max_requests: NotRequired[int]
    failures: NotRequired[int]
    open_s: NotRequired[float]


@final
class CircuitBreakerLimits(TypedDict):
    connections: NotRequired[int | None]
    pending: NotRequired[int | None]
    requests: NotRequired[int | None]
    retries: NotRequired[int | None]


@final
class ClaimChanges(TypedDict):
    storage_bytes: NotRequired[int | None]


@final
class ClaimEndpoint(TypedDict):
    port: int
    node: str
    host_ip: str
    host_port: int
    problem: NotRequired[str]


@final
class ClaimPort(TypedDict):
    port: int
    host_port: NotRequired[int | None]
    host_ip: NotRequired[Literal['127.0.0.1', '0.0.0.0']]


@final
class CloudProblem(TypedDict):
    code: str
    message: str
    hint: str
    failures: int
    retry_at: str


@final
class CloudSettings(TypedDict):
    vendor: Literal['ec2']
    region: str
    image: str
    size: str
    price: float
    max_machines: int
    credential: str
    idle_timeout_s: NotRequired[float]
    start_timeout_s: NotRequired[float]
    subnet: NotRequired[str]
    security_group: NotRequired[str]
    endpoint: NotRequired[str]


@final
class CommandBody(TypedDict):
    command: list[str]
    timeout_s: NotRequired[float]


@final
class CompatApp(TypedDict):
    id: str
    name: str
    git_url: str
    status: Literal['idle', 'running', 'stopped', 'error', 'deploying']
    components_count: int
    created_at: str


@final
class CompatAppBody(TypedDict):
    name: str
    git_url: str
    branch: NotRequired[str]


@final
class CompatAppCreated(TypedDict):
    id: str
    name: str
    git_url: str
    status: Literal['idle', 'running', 'stopped', 'error', 'deploying']
    components_count: int
    created_at: str
    workflow_id: str
    run_id: str
    url: str
    follow: str


@final
class CompatAppList(TypedDict):
    applications: list[CompatApp]


@final
class CompatBalancing(TypedDict):
    strategy: Literal[
        'Default',
        'FirstFit',
        'BinPack',
        'RoundRobin',
        'LeastLoaded',
        'Weighted',
        'Geographic',
        'Random',
        'Performance',
        'Cost',
        'Energy',
    ]


@final
class CompatCapacity(TypedDict):
    cpu: float
    memory: float
    gpu: float
    storage: float


@final
class CompatClaimSpec(TypedDict):
    ports: NotRequired[list[ClaimPort]]
    ttl_s: NotRequired[float | None]
    idle_timeout_s: NotRequired[float | None]
    image: str
    gpuCount: NotRequired[float]
    command: NotRequired[list[str]]
    env: NotRequired[dict[str, str]]
    cpu: NotRequired[float]
    memory: NotRequired[int]


@final
class CompatClaimStatus(TypedDict):
    phase: Literal['Pending', 'Scheduled', 'Running', 'Stopping', 'Stopped', 'Failed']
    nodeName: str
    container_id: str
    reason: str
    endpoints: list[ClaimEndpoint]


@final
class CompatComponentSummary(TypedDict):
    type: str
    status: Literal['idle', 'running', 'stopped', 'error', 'deploying']
    provider_id: str


@final
class CompatContainer(TypedDict):
    container_id: str
    claim_id: str


@final
class CompatContainerSpec(TypedDict):
    image: str
    gpuCount: NotRequired[float]
    command: NotRequired[list[str]]
    env: NotRequired[dict[str, str]]
    cpu: NotRequired[float]
    memory: NotRequired[int]


@final
class CompatDeployAccepted(TypedDict):
    workflow_id: str
    run_id: str
    url: NotRequired[str]
    follow: str
    id: str
    status: NotRequired[Literal['deploying']]


@final
class CompatDeployBody(TypedDict):
    id: str


CompatEdge = TypedDict(
    'CompatEdge',
    {
        'from': str,
        'to': str,
        'type': str,
    },
)


@final
class CompatGpu(TypedDict):
    index: int
    id: NotRequired[str | None]
    name: NotRequired[str | None]
    memory_mb: NotRequired[int | None]
    health: NotRequired[Literal['healthy', 'unhealthy'] | None]
    allocated: NotRequired[float | None]
    utilization: NotRequired[float | None]


@final
class CompatLogLine(TypedDict):
    timestamp: str | None
    level: Literal['info', 'warn', 'error']
    message: str
    source: str


@final
class CompatLogList(TypedDict):
    logs: list[CompatLogLine]


@final
class CompatMetrics(TypedDict):
    requestsPerSecond: NotRequired[float | None]
    responseTime: NotRequired[float | None]
    errorRate: NotRequired[float | None]


@final
class CompatNodeIdentity(TypedDict):
    id: str
    name: str
    address: str
    port: int
    region: str
    datacenter: str
    version: str


@final
class CompatNodeResources(TypedDict):
    cpu_cores: int
    total_memory_mb: int
    available_memory_mb: int
    gpus: list[CompatGpu]
    supported_models: list[str]
    current_load: float


@final
class CompatPeerProvider(TypedDict):
    id: str
    type: str
    status: Literal['active', 'unreachable', 'draining', 'unverified', 'suspect']


@final
class CompatProviderBody(TypedDict):
    name: str
    type: str
    host: str
    port: int
    config: NotRequired[dict[str, str]]


@final
class CompatProviderCapacity(TypedDict):
    cpu: float
    memory: float
    gpu: float


@final
class CompatRequirements(TypedDict):
    cpu: float
    memory: float
    gpu: float


@final
class CompatTask(TypedDict):
    id: str
    name: str
    type: Literal['container', 'process', 'vm']
    image: str
    command: str
    args: list[str]
    env: dict[str, str]
    cpu: float
    memory: float
    disk: float
    gpu: float
    timeout: float
    status: Literal['pending', 'running', 'completed', 'failed', 'stopped']
    message: str
    exit_code: int | None
    provider: str
    created_at: str
    started_at: str | None
    finished_at: str | None


@final
class CompatTaskBody(TypedDict):
    name: NotRequired[str | None]
    type: NotRequired[Literal['container', 'process', 'vm']]
    image: NotRequired[str]
    command: NotRequired[str]
    args: NotRequired[list[str]]
    env: NotRequired[dict[str, str]]
    cpu: NotRequired[float]
    memory: NotRequired[int]
    disk: NotRequired[int]
    gpu: NotRequired[float]
    timeout: NotRequired[float | None]
    retries: NotRequired[int]
    priority: NotRequired[int]
    cleanup: NotRequired[bool | None]


@final
class CompatTaskLog(TypedDict):
    id: str
    logs: list[str]


@final
class ComponentProgress(TypedDict):
    component: str
    phase: Literal[
        'waiting',
        'building',
        'pulling',
        'starting',
        'healthy',
        'completed',
        'kept',
        'failed',
        'cancelled',
        'removing',
        'removed',
        'rolled-back',
    ]
    detail: NotRequired[str]
    output: NotRequired[str]
    provider_id: NotRequired[str]
    instance: NotRequired[str]


@final
class ConnectionCheck(TypedDict):
    name: Literal['settings', 'connection', 'prerequisites', 'version', 'permissions', 'capacity']
    status: Literal['passed', 'warning', 'failed', 'skipped']
    message: NotRequired[str]
    code: NotRequired[str]
    where: NotRequired[str]
    hint: NotRequired[str]


@final
class ConnectionDetails(TypedDict):
    host: str
    port: int
    url: str
    variables: dict[str, str]


@final
class ConnectionTest(TypedDict):
    ok: bool
    checks: list[ConnectionCheck]


@final
class ContainerFile(TypedDict):
    name: str
    path: str
    value: NotRequired[str | None]
    secret: NotRequired[str | None]
    mode: NotRequired[int]
    uid: NotRequired[int]
    gid: NotRequired[int]


@final
class CostAmounts(TypedDict):
    core_hours: str
    memory_gib_hours: str
    storage_gib_hours: str
    gpu_hours: str
    cost: str


@final
class CostRow(TypedDict):
    project: NotRequired[str | None]
    kind: NotRequired[Literal['application', 'task', 'claim', 'allocation'] | None]
    workload: NotRequired[str | None]
    title: NotRequired[str | None]
    provider_id: NotRequired[str | None]
    direction: NotRequired[Literal['own', 'borrowed', 'lent'] | None]
    peer_id: NotRequired[str | None]
    peer_name: NotRequired[str | None]
    usage: CostAmounts
    owner_usage: NotRequired[CostAmounts | None]
    owner_fetched_at: NotRequired[str | None]
    charges: NotRequired[list[Charge]]


@final
class CountedGpus(TypedDict):
    provider_id: str
    provider_status: Literal['active', 'unreachable', 'draining']
    total_millis: int
    free_millis: int


@final
class CpuUsage(TypedDict):
    percent: float
    cores: int
    load_average: list[float]


@final
class CreateAppBody(TypedDict):
    url: str
    name: NotRequired[str | None]
    title: NotRequired[str]
    description: NotRequired[str]
    ref: NotRequired[str]
    credential: NotRequired[str | None]
    subdir: NotRequired[str]
    replace: NotRequired[bool]


@final
class CreateDomainBody(TypedDict):
    app: str
    component: str
    port: NotRequired[int]
    certificate: NotRequired[Literal['internal', 'uploaded', 'acme', 'none']]
    chain: NotRequired[str | None]
    key: NotRequired[str | None]
    allow_http: NotRequired[bool]
    redirect_to: NotRequired[str | None]
    host: str


@final
class CreateEndpointBody(TypedDict):
    app: str
    component: str
    address: str
    weight: NotRequired[int]


@final
class CreateEnvironmentBody(TypedDict):
    name: str
    ref: NotRequired[str | None]
    inherit_variables: NotRequired[list[str]]
    inherit_secrets: NotRequired[list[str]]


@final
class CreateGroupBody(TypedDict):
    name: str
    max_members: NotRequired[int]


@final
class CreatePoolBody(TypedDict):
    description: NotRequired[str]
    nodes: NotRequired[list[str]]
    providers: NotRequired[list[str]]
    cloud: NotRequired[CloudSettings | None]
    name: str


@final
class CreatePreviewBody(TypedDict):
    branch: str
    ttl_s: NotRequired[int | None]


@final
class CreateProjectBody(TypedDict):
    name: str
    description: NotRequired[str]


@final
class CreatedJoinToken(TypedDict):
    id: str
    admin: bool
    uses: int
    used_by: list[str]
    expires_at: str
    status: Literal['active', 'used', 'expired']
    token: str
    join_address: str


@final
class CredentialScope(TypedDict):
    purpose: Literal['unassigned', 'git', 'backup', 'backup-key', 'node']
    urls: NotRequired[list[str]]
    chosen_by: NotRequired[str]


@final
class DeclaredResources(TypedDict):
    cpu: NotRequired[str | None]
    memory: NotRequired[str | None]
    gpu: NotRequired[str | None]
    storage: NotRequired[str | None]


@final
class DeliveryReceipt(TypedDict):
    id: str
    status: Literal['pending', 'deploying', 'succeeded', 'failed', 'superseded', 'ignored', 'rejected']
    is_duplicate: bool


@final
class DeployComponentsBody(TypedDict):
    components: NotRequired[list[str]]


@final
class DeploymentBuildLog(TypedDict):
    lines: NotRequired[list[str]]
    replaced: NotRequired[bool]


@final
class DetectedResourceRequirements(TypedDict):
    cpu: float
    memory: float
    gpu: float
    storage: float


@final
class Device(TypedDict):
    id: str
    kind: NotRequired[str]
    model: NotRequired[str]
    memory_bytes: NotRequired[int]
    health: NotRequired[Literal['healthy', 'unhealthy']]
    problem: NotRequired[str]
    utilization: NotRequired[float | None]
    used_memory_bytes: NotRequired[int | None]
    parent_id: NotRequired[str | None]
    used_millis: NotRequired[int]


@final
class DeviceGrant(TypedDict):
    device_id: str
    kind: NotRequired[str]
    millis: NotRequired[int]


@final
class DeviceHolder(TypedDict):
    kind: Literal['task', 'claim', 'allocation', 'application', 'peer']
    id: str
    name: str
    millis: int


@final
class DeviceNeeds(TypedDict):
    gpu_models: NotRequired[list[str]]
    gpu_memory_bytes: NotRequired[int]
    counts: NotRequired[dict[str, int]]


@final
class DeviceOption(TypedDict):
    device_id: str
    kind: str
    model: NotRequired[str]
    memory_bytes: NotRequired[int]
    free_millis: int
    rejection: NotRequired[str]


@final
class DeviceStatus(TypedDict):
    device: Device
    provider_id: str
    provider_status: Literal['active', 'unreachable', 'draining']
    node: str
    is_peer: bool
    is_lent: bool
    granted_millis: int
    free_millis: int
    holders: list[DeviceHolder]


@final
class DnsRecord(TypedDict):
    name: str
    type: Literal['A', 'AAAA', 'CNAME']
    value: str


@final
class DomainBody(TypedDict):
    app: str
    component: str
    port: NotRequired[int]
    certificate: NotRequired[Literal['internal', 'uploaded', 'acme', 'none']]
    chain: NotRequired[str | None]
    key: NotRequired[str | None]
    allow_http: NotRequired[bool]
    redirect_to: NotRequired[str | None]


@final
class DomainServer(TypedDict):
    node: str
    provider: str
    addresses: NotRequired[list[str]]
    problem: NotRequired[str]


@final
class DomainView(TypedDict):
    host: str
    app: str
    component: str
    port: int
    url: str
    certificate: Literal['internal', 'uploaded', 'acme', 'none']
    allow_http: bool
    redirect_to: str | None
    state: Literal['ready', 'waiting', 'pending', 'failed']
    is_default: NotRequired[bool]
    problem: NotRequired[str]
    warning: NotRequired[str]
    issuer: NotRequired[str]
    not_before: NotRequired[str | None]
    not_after: NotRequired[str | None]
    servers: NotRequired[list[DomainServer]]
    dns_records: NotRequired[list[DnsRecord]]


@final
class DraftBody(TypedDict):
    settings: NotRequired[dict[str, str]]


@final
class DrainMoveProgress(TypedDict):
    app: str
    components: list[str]
    to: str
    status: NotRequired[Literal['pending', 'running', 'succeeded', 'failed', 'cancelled']]
    step: NotRequired[Literal['preparing', 'copying', 'stopping', 'synchronizing', 'verifying', 'starting'] | None]


@final
class DrainRemainder(TypedDict):
    kind: Literal['application', 'task', 'claim', 'allocation', 'lease']
    name: str
    reason: str
    hint: NotRequired[str]


@final
class DriftFinding(TypedDict):
    kind: Literal[
        'application', 'instance', 'endpoint', 'service', 'network', 'volume', 'gateway', 'lease', 'port', 'secret'
    ]
    name: str
    app: NotRequired[str]
    id: NotRequired[str]
    action: Literal['remove', 'adopt', 'admit', 'forget', 'close', 'heal', 'stop', 'keep', 'wait']
    reason: str
    outcome: NotRequired[Literal['', 'done', 'left', 'failed']]
    problem: NotRequired[str]


Edge = TypedDict(
    'Edge',
    {
        'from': str,
        'to': str,
        'type': NotRequired[
            Literal['http', 'grpc', 'websocket', 'tcp', 'udp', 'database', 'cache', 'queue', 'volume', 'order']
        ],
        'condition': NotRequired[Literal['started', 'healthy', 'completed']],
        'env': NotRequired[str | None],
    },
)


@final
class EditCommit(TypedDict):
    commit: str
    message: str
    author: str
    time: str


@final
class EndpointBody(TypedDict):
    weight: int


@final
class EndpointLoad(TypedDict):
    instance: str
    connections: NotRequired[int]
    requests: NotRequired[int]
    requests_total: NotRequired[int]
    errors_total: NotRequired[int]
    healthy: NotRequired[bool]
    ejected: NotRequired[bool]


@final
class EndpointPort(TypedDict):
    port: int
    protocol: Literal['http', 'grpc', 'websocket', 'tcp', 'udp']


@final
class EndpointView(TypedDict):
    instance: str
    app: str
    component: str
    provider_id: str
    revision: int | None
    address: str
    ports: list[EndpointPort]
    weight: int
    state: Literal['active', 'suspended', 'draining', 'held']
    health: Literal['healthy', 'unhealthy', 'ejected', 'unknown']
    external: bool
    load: NotRequired[EndpointLoad | None]


@final
class EnvFile(TypedDict):
    text: str


@final
class EnvVar(TypedDict):
    name: str
    value: NotRequired[str | None]
    secret: NotRequired[str | None]
    required: NotRequired[bool]


@final
class EventCondition(TypedDict):
    type: Literal['event']
    events: list[str]
    resolved_by: NotRequired[list[str]]
    expires_after_s: NotRequired[float | None]


@final
class EventList(TypedDict):
    events: list[AppEvent]


@final
class EventPage(TypedDict):
    events: list[AppEvent]
    next_before: int | None


@final
class Evidence(TypedDict):
    fact: str
    value: str
    file: str
    line: NotRequired[int | None]
    confidence: NotRequired[float]
    detector: NotRequired[str]


@final
class ExecBody(TypedDict):
    command: list[str]
    instance: NotRequired[str | None]


@final
class ExecResult(TypedDict):
    exit_code: int
    output: NotRequired[str]


@final
class ExportedDraft(TypedDict):
    content: str
    notes: list[str]


@final
class FileContent(TypedDict):
    commit: str
    path: str
    kind: Literal['file', 'executable', 'symlink', 'submodule']
    size_bytes: int
    text: str | None
    truncated: bool
    read_only: Literal['binary', 'not-utf-8', 'too-large', 'symlink', 'submodule', 'protected'] | None


@final
class FileDifference(TypedDict):
    path: str
    status: Literal['added', 'deleted', 'modified']
    old_kind: Literal['file', 'executable', 'symlink', 'submodule'] | None
    new_kind: Literal['file', 'executable', 'symlink', 'submodule'] | None
    additions: int | None
    deletions: int | None


@final
class FileEdit(TypedDict):
    path: str
    text: str | None


@final
class FileEntry(TypedDict):
    path: str
    kind: Literal['file', 'executable', 'symlink', 'submodule']


@final
class FileHandling(TypedDict):
    discard: NotRequired[bool]
    is_final: NotRequired[bool]
    may_recreate: NotRequired[bool]
    restore: NotRequired[list[str]]
    carry: NotRequired[list[str]]


@final
class FileListing(TypedDict):
    commit: str
    files: list[FileEntry]
    total: int
    unlisted: int


@final
class FirewallRuleRemoval(TypedDict):
    id: str
    pending_providers: list[str]


@final
class FirewallRuleSpec(TypedDict):
    kind: Literal['allow-app', 'restrict-sources', 'deny-egress']
    component: NotRequired[str | None]
    port: NotRequired[int | None]
    source_app: NotRequired[str | None]
    sources: NotRequired[list[str]]


@final
class FirewallRuleStatus(TypedDict):
    kind: Literal['allow-app', 'restrict-sources', 'deny-egress']
    component: NotRequired[str | None]
    port: NotRequired[int | None]
    source_app: NotRequired[str | None]
    sources: NotRequired[list[str]]
    id: str
    app: str
    access_port: NotRequired[int | None]
    is_binding: NotRequired[bool]
    created_at: str
    created_by: str
    state: Literal['enforced', 'pending', 'failed', 'inactive']
    message: NotRequired[str]
    address: NotRequired[str | None]


@final
class ForwardTarget(TypedDict):
    instance: str


@final
class ForwardedPort(TypedDict):
    port: int
    host_port: NotRequired[int | None]
    host_ip: NotRequired[str | None]


@final
class GangNetwork(TypedDict):
    hosts: list[str]
    rank: int
    endpoints: NotRequired[list[str]]
    key: NotRequired[str]


@final
class GitSource(TypedDict):
    url: str
    ref: NotRequired[str]
    credential: NotRequired[str | None]
    subdir: NotRequired[str]


@final
class GroupInvitationBody(TypedDict):
    node: str


@final
class GroupMember(TypedDict):
    node_id: str
    name: str
    status: Literal['alive', 'suspect', 'dead', 'left', 'revoked'] | None
    is_leader: bool
    is_this_node: bool
    joined_at: str


@final
class GroupMemberList(TypedDict):
    members: list[GroupMember]


@final
class GroupQueueEntry(TypedDict):
    task_id: str
    priority: int
    submitted_at: str
    waiting: int
    node_id: str


@final
class HealthCheck(TypedDict):
    type: NotRequired[Literal['http', 'grpc', 'tcp', 'command', 'none']]
    path: NotRequired[str]
    service: NotRequired[str | None]
    port: NotRequired[int | None]
    command: NotRequired[list[str]]
    interval_s: NotRequired[float]
    timeout_s: NotRequired[float]
    start_period_s: NotRequired[float]
    retries: NotRequired[int]
    restart_after_s: NotRequired[float | None]
    startup_only: NotRequired[bool]


@final
class HelperVolume(TypedDict):
    key: str
    path: NotRequired[str]
    is_scratch: NotRequired[bool]


@final
class HostCpu(TypedDict):
    model: str
    cores: int
    physical_cores: int | None


@final
class HostDirectory(TypedDict):
    path: str
    peers: NotRequired[bool]


@final
class HostDisk(TypedDict):
    path: str
    device: str
    file_system: str
    total_bytes: int
    used_bytes: int
    available_bytes: int
    percent: float


@final
class HostInterface(TypedDict):
    name: str
    is_up: bool
    mac_address: str
    addresses: list[str]
    mtu: int
    speed_mbps: int | None


@final
class HostMemory(TypedDict):
    total_bytes: int
    swap_bytes: int


@final
class HostMount(TypedDict):
    source: str
    path: str


@final
class HostUsageHistory(TypedDict):
    step_s: int
    times: list[int]
    cpu_percent: list[float | None]
    memory_bytes: list[float | None]
    disk_bytes: list[float | None]
    received_bytes_per_s: list[float | None]
    sent_bytes_per_s: list[float | None]


@final
class ImagePin(TypedDict):
    id: NotRequired[str]
    digest: NotRequired[str]
    is_requested: NotRequired[bool]


@final
class ImageVolumes(TypedDict):
    owner: NotRequired[str | None]
    keys: NotRequired[dict[str, str]]


@final
class ImportBody(TypedDict):
    ref: NotRequired[str | None]
    credential: NotRequired[str | None]
    fetch_only: NotRequired[bool]


@final
class IrreversibleEffect(TypedDict):
    operation: NotRequired[str]
    component: str
    description: str


@final
class JobRun(TypedDict):
    app: str
    component: str
    name: NotRequired[str]
    due_at: NotRequired[str | None]
    revision: NotRequired[int]
    epoch: NotRequired[int]
    shares_volumes_with: NotRequired[str]


@final
class JobSchedule(TypedDict):
    name: str
    cron: NotRequired[str]
    timezone: NotRequired[str]
    command: NotRequired[list[str]]
    overlap: NotRequired[Literal['skip', 'queue', 'replace', 'allow']]
    timeout_s: NotRequired[float]


@final
class JoinBody(TypedDict):
    token: str
    timeout_s: NotRequired[float]


@final
class JoinTokenBody(TypedDict):
    ttl_s: NotRequired[int]
    uses: NotRequired[int]
    admin: NotRequired[bool]


@final
class JoinTokenInfo(TypedDict):
    id: str
    admin: bool
    uses: int
    used_by: list[str]
    expires_at: str
    status: Literal['active', 'used', 'expired']


@final
class JoinTokenList(TypedDict):
    tokens: list[JoinTokenInfo]


JsonValue: TypeAlias = object


@final
class KeptInstance(TypedDict):
    instance: str
    component: str
    provider_id: str
    reason: NotRequired[str]
    in_scope: NotRequired[bool]


@final
class KeptMember(TypedDict):
    id: str
    name: str
    admin: NotRequired[bool]


@final
class KeyRotationBody(TypedDict):
    revoke: NotRequired[bool]


@final
class LeaveBody(TypedDict):
    force: NotRequired[bool]
    strand_work: NotRequired[bool]


@final
class LogEntry(TypedDict):
    component: str
    instance: str
    time: NotRequired[str | None]
    stream: str
    text: str
    trace_url: NotRequired[str | None]


@final
class LogProblem(TypedDict):
    instance: str
    code: str
    message: str


@final
class LoginBody(TypedDict):
    username: str
    password: str


@final
class MemberReport(TypedDict):
    name: str
    role: NotRequired[Literal['primary', 'replica', 'unknown']]
    state: NotRequired[Literal['running', 'starting', 'cloning', 'joining', 'unreachable']]
    lag_bytes: NotRequired[int | None]
    timeline: NotRequired[int | None]
    is_synchronous: NotRequired[bool]
    is_current: NotRequired[bool]
    provider_id: NotRequired[str]


@final
class MembershipProblem(TypedDict):
    code: str
    message: str
    where: NotRequired[str]
    hint: NotRequired[str]


@final
class MembershipStatus(TypedDict):
    node_id: str
    name: str
    role: Literal['none', 'member', 'admin']
    network_id: NotRequired[str]
    recovery_public_key: NotRequired[str]
    ca_rotated_at: NotRequired[str | None]
    pending_rotation: NotRequired[list[str]]
    certificate_expires_at: NotRequired[str | None]
    certificate_renews_at: NotRequired[str | None]
    address: NotRequired[str]
    join_address: NotRequired[str]
    connected_peers: NotRequired[list[str]]
    allow_remote_access: bool
    allow: list[str]
    deny: list[str]
    trust: NotRequired[list[str]]
    revoked: NotRequired[list[str]]
    revocation_version: NotRequired[int]
    problems: NotRequired[list[MembershipProblem]]


@final
class MembershipWithRecoveryKey(TypedDict):
    node_id: str
    name: str
    role: Literal['none', 'member', 'admin']
    network_id: NotRequired[str]
    recovery_public_key: NotRequired[str]
    ca_rotated_at: NotRequired[str | None]
    pending_rotation: NotRequired[list[str]]
    certificate_expires_at: NotRequired[str | None]
    certificate_renews_at: NotRequired[str | None]
    address: NotRequired[str]
    join_address: NotRequired[str]
    connected_peers: NotRequired[list[str]]
    allow_remote_access: bool
    allow: list[str]
    deny: list[str]
    trust: NotRequired[list[str]]
    revoked: NotRequired[list[str]]
    revocation_version: NotRequired[int]
    problems: NotRequired[list[MembershipProblem]]
    recovery_key: str


@final
class MemoryUsage(TypedDict):
    percent: float
    total_bytes: int
    used_bytes: int
    available_bytes: int
    swap_used_bytes: int


@final
class MergedLog(TypedDict):
    lines: list[LogEntry]
    problems: NotRequired[list[LogProblem]]


@final
class MissingBackup(TypedDict):
    name: str
    is_resource: bool
    volumes: list[str]
    is_scheduled: bool


@final
class MissingBackupList(TypedDict):
    missing_backups: list[MissingBackup]


@final
class MissingPermission(TypedDict):
    resource: str
    verbs: list[str]
    scope: str
    feature: NotRequired[str]


@final
class MissingPrerequisite(TypedDict):
    need: str
    fix: str


@final
class ModelFile(TypedDict):
    path: str
    size_bytes: int
    checksum: str


@final
class ModelPreparation(TypedDict):
    step: NotRequired[Literal['reserving', 'downloading', 'uploading', 'starting']]
    done_bytes: NotRequired[int]
    total_bytes: NotRequired[int]


@final
class ModelReplica(TypedDict):
    model: str
    node: str
    server: NotRequired[str]
    engine: NotRequired[str]
    provider: NotRequired[str]
    status: Literal['starting', 'ready', 'failing', 'stopped', 'unreachable', 'untrusted']
    message: NotRequired[str]
    open_requests: NotRequired[int]


@final
class ModelShape(TypedDict):
    architecture: NotRequired[str]
    layers: NotRequired[int]
    kv_heads: NotRequired[int]
    head_size: NotRequired[int]
    max_context_length: NotRequired[int]
    is_embedding: NotRequired[bool]


@final
class ModelUsage(TypedDict):
    model: str
    owner: str
    project: str | None
    member: str | None
    requests: int
    estimated_requests: int
    prompt_tokens: int
    completion_tokens: int


@final
class ModelView(TypedDict):
    name: str
    status: Literal['starting', 'ready', 'failing', 'stopped', 'unreachable', 'untrusted']
    open_requests: int
    replicas: list[ModelReplica]
    usage: list[ModelUsage]


@final
class ModelWeights(TypedDict):
    files: list[ModelFile]
    shape: NotRequired[ModelShape]


@final
class MoveBody(TypedDict):
    app: str
    components: list[str]
    to: str


@final
class MovePlan(TypedDict):
    components: list[str]
    source: str
    target: str
    volumes: NotRequired[list[HelperVolume]]
    storage_bytes: NotRequired[int]


@final
class MoveRequest(TypedDict):
    app: str
    components: list[str]
    to: str


@final
class NewBackupTarget(TypedDict):
    name: str
    location: str
    region: NotRequired[str]
    access_key_secret: NotRequired[str | None]
    secret_key_secret: NotRequired[str | None]
    key_secret: NotRequired[str | None]


@final
class NewSilence(TypedDict):
    rule: NotRequired[str | None]
    app: NotRequired[str | None]
    component: NotRequired[str | None]
    comment: NotRequired[str]
    duration_s: float


@final
class NodeLoad(TypedDict):
    cpu: NotRequired[float]
    available_memory_bytes: NotRequired[int]
    active_allocations: NotRequired[int]


@final
class NodeLogEntry(TypedDict):
    id: int
    time: str
    level: Literal['debug', 'info', 'warning', 'error']
    logger: str
    message: str
    fields: dict[str, str]


@final
class OidcMethod(TypedDict):
    name: str


@final
class OidcStart(TypedDict):
    authorization_url: str
    verifier: str


@final
class OidcStartBody(TypedDict):
    loopback_port: NotRequired[int | None]


@final
class OidcTokenBody(TypedDict):
    code: str
    verifier: str


@final
class OperationSpan(TypedDict):
    id: str
    kind: Literal['build', 'pull', 'serve', 'deploy', 'ready', 'exec', 'commit', 'step-down', 'remove', 'release']
    component: NotRequired[str]
    instance: NotRequired[str]
    provider_id: NotRequired[str]
    attempt: NotRequired[int]
    rollback: NotRequired[bool]
    state: NotRequired[Literal['running', 'succeeded', 'failed', 'cancelled']]
    started_at: str
    finished_at: NotRequired[str | None]


@final
class OutlierDetection(TypedDict):
    after: NotRequired[int]
    for_s: NotRequired[float]
    percent: NotRequired[int]


@final
class OverridesPatch(TypedDict):
    values: NotRequired[dict[str, str | None]]
    secrets: NotRequired[dict[str, str | None]]


@final
class OwnVolumeLocation(TypedDict):
    provider_id: str
    key: str


@final
class ParsedEnvFile(TypedDict):
    env: dict[str, str]


@final
class PasswordBody(TypedDict):
    password: str


@final
class PasswordChangeBody(TypedDict):
    current_password: str
    new_password: str


@final
class PeerAddressBody(TypedDict):
    address: str


@final
class PeerForgotten(TypedDict):
    addresses: list[str]
    is_listed: bool


@final
class PeerHealth(TypedDict):
    id: str
    name: str
    status: Literal['alive', 'suspect', 'dead', 'left', 'revoked']
    reachable: bool
    response_time_ms: NotRequired[float | None]
    active_allocations: int
    load: NodeLoad
    problem: NotRequired[str]
    hint: NotRequired[str]


@final
class PermissionView(TypedDict):
    name: Literal['app.add_capabilities', 'app.exec', 'peer.manage', 'provider.manage', 'task.run_process']
    scope: Literal['project', 'node']


@final
class PlacementChange(TypedDict):
    revision: int
    previous_revision: int
    previous_overrides: dict[str, str | None]


@final
class PlacementConstraints(TypedDict):
    providers: NotRequired[list[str]]
    regions: NotRequired[list[str]]
    labels: NotRequired[dict[str, str]]
    pool: NotRequired[str | None]
    group: NotRequired[str | None]
    spread: NotRequired[bool | Literal['node', 'datacenter', 'region']]
    policy: NotRequired[
        Literal[
            'default',
            'first-fit',
            'bin-pack',
            'round-robin',
            'least-loaded',
            'weighted',
            'geographic',
            'random',
            'performance',
            'cost',
            'energy',
        ]
        | None
    ]
    max_price: NotRequired[float | None]
    affinity: NotRequired[list[str]]
    anti_affinity: NotRequired[list[str]]
    data: NotRequired[list[str]]


@final
class PolicyBody(TypedDict):
    policy: Literal[
        'default',
        'first-fit',
        'bin-pack',
        'round-robin',
        'least-loaded',
        'weighted',
        'geographic',
        'random',
        'performance',
        'cost',
        'energy',
    ]


@final
class PolicyDescription(TypedDict):
    name: Literal[
        'default',
        'first-fit',
        'bin-pack',
        'round-robin',
        'least-loaded',
        'weighted',
        'geographic',
        'random',
        'performance',
        'cost',
        'energy',
    ]
    description: str
    weights: dict[str, float]


@final
class PoolBody(TypedDict):
    description: NotRequired[str]
    nodes: NotRequired[list[str]]
    providers: NotRequired[list[str]]
    cloud: NotRequired[CloudSettings | None]


@final
class PoolNode(TypedDict):
    id: str
    name: str


@final
class PortBackends(TypedDict):
    components: list[str]
    port: int
    check_port: int
    check_path: str
    fallback_path: NotRequired[str | None]


@final
class PortBinding(TypedDict):
    port: int
    protocol: NotRequired[Literal['tcp', 'udp']]
    host_port: NotRequired[int | None]
    host_ip: NotRequired[str | None]


@final
class Preemption(TypedDict):
    task_id: str
    node: str
    priority: int
    time: str
    overuse: NotRequired[str]


@final
class PreviewAccepted(TypedDict):
    workflow_id: str
    run_id: str
    url: NotRequired[str]
    follow: str
    app: str
    expires_at: str


@final
class PreviewPatch(TypedDict):
    ttl_s: int


@final
class PreviewPolicy(TypedDict):
    pull_requests: NotRequired[bool]
    branches: NotRequired[list[str]]
    domain: NotRequired[str]
    certificate: NotRequired[Literal['internal', 'acme', 'none']]
    ttl_s: NotRequired[int]
    limit: NotRequired[int]
    inherit_from: NotRequired[str | None]
    inherit_variables: NotRequired[list[str]]
    inherit_secrets: NotRequired[list[str]]
    repositories: NotRequired[list[str]]
    databases: NotRequired[Literal['none', 'empty', 'backup']]


@final
class Problem(TypedDict):
    code: str
    component: str
    message: str
    evidence: NotRequired[list[str]]
    remedy: str


@final
class ProcessHealth(TypedDict):
    role: Literal['leader', 'follower']
    is_leader_reachable: bool
    epoch: int
    running: int
    lost: int
    unshared_directories: list[str]


@final
class ProcessView(TypedDict):
    name: str
    role: Literal['node', 'api', 'worker']
    status: Literal['leader', 'follower', 'lost']
    address: str
    version: str
    started_at: str
    heartbeat_at: str


@final
class ProcessesView(TypedDict):
    epoch: int
    items: list[ProcessView]
    unshared_directories: list[str]


@final
class Project(TypedDict):
    name: str
    description: NotRequired[str]
    created_at: str


@final
class ProjectList(TypedDict):
    projects: list[Project]


@final
class ProjectPatch(TypedDict):
    description: str


@final
class PromoteBody(TypedDict):
    source: str
    revision: NotRequired[int | None]
    on_failure: NotRequired[Literal['rollback', 'hold', 'auto']]
    orphan_volumes: NotRequired[bool]


@final
class PromoteRolloutBody(TypedDict):
    force: NotRequired[bool]


@final
class Promotion(TypedDict):
    app: str
    revision: int


@final
class ProviderAttributes(TypedDict):
    weight: NotRequired[float]
    performance: NotRequired[float]
    core_watts: NotRequired[float | None]
    gpu_watts: NotRequired[float | None]
    latitude: NotRequired[float | None]
    longitude: NotRequired[float | None]
    core_price: NotRequired[float]
    memory_price: NotRequired[float]
    gpu_price: NotRequired[float]
    datasets: NotRequired[list[str]]


@final
class ProviderCapabilities(TypedDict):
    workloads: NotRequired[list[Literal['container', 'process', 'vm']]]
    disk_limit: NotRequired[Literal['none', 'measured', 'native']]
    task_files: NotRequired[bool]
    written_files: NotRequired[bool]
    task_idle_timeout_s: NotRequired[float]
    volumes: NotRequired[bool]
    shared_volumes: NotRequired[bool]
    host_directories: NotRequired[list[HostDirectory]]
    publish_ports: NotRequired[bool]
    gpu: NotRequired[bool]
    logs: NotRequired[bool]
    usage: NotRequired[bool]
    image_store: NotRequired[bool]
    image_delivery: NotRequired[Literal['transfer', 'registry', 'none']]
    app_networks: NotRequired[bool]
    exec: NotRequired[bool]
    freezing: NotRequired[bool]
    port_inspection: NotRequired[bool]
    port_forwarding: NotRequired[bool]
    container_options: NotRequired[list[str] | None]
    gateway: NotRequired[bool]
    native_services: NotRequired[bool]
    cert_manager: NotRequired[bool]
    tunnels: NotRequired[bool]
    overlays: NotRequired[bool]
    firewall: NotRequired[list[Literal['allow-app', 'restrict-sources', 'deny-egress']]]
    self_healing: NotRequired[bool]
    builds: NotRequired[bool]
    host_port_range: NotRequired[list[object] | None]
    lowest_port: NotRequired[int]


@final
class ProviderChanges(TypedDict):
    name: NotRequired[str | None]
    description: NotRequired[str | None]
    location: NotRequired[str | None]
    labels: NotRequired[dict[str, str] | None]
    attributes: NotRequired[ProviderAttributes | None]
    credentials: NotRequired[dict[str, str]]


@final
class ProviderDriftReport(TypedDict):
    provider_id: str
    findings: NotRequired[list[DriftFinding]]
    problem: NotRequired[str]
    hint: NotRequired[str]


@final
class ProviderHealth(TypedDict):
    reachable: bool
    latency_s: NotRequired[float]
    version: NotRequired[str]
    problem: NotRequired[str]
    hint: NotRequired[str]
    missing_permissions: NotRequired[list[MissingPermission]]
    missing_prerequisites: NotRequired[list[MissingPrerequisite]]


@final
class ProviderLimits(TypedDict):
    cpu_millis: NotRequired[int | None]
    memory_bytes: NotRequired[int | None]
    storage_bytes: NotRequired[int | None]
    gpu_millis: NotRequired[int | None]


@final
class ProviderRegistration(TypedDict):
    id: str
    name: str
    type: Literal['docker', 'kubernetes', 'process', 'qemu', 'vm', 'peer', 'memory']
    url: NotRequired[str]
    description: NotRequired[str]
    location: NotRequired[str]
    origin: NotRequired[Literal['internal', 'external', 'discovered']]
    config: NotRequired[dict[str, str]]
    secrets: NotRequired[dict[str, str]]
    labels: NotRequired[dict[str, str]]
    attributes: NotRequired[ProviderAttributes]
    limits: NotRequired[ProviderLimits | None]


@final
class ProviderRejection(TypedDict):
    provider_id: str
    filter: str
    reason: str


@final
class ProviderScore(TypedDict):
    provider_id: str
    total: float
    parts: dict[str, float]
    quote: NotRequired[float]


@final
class PruneBody(TypedDict):
    dry_run: NotRequired[bool]


@final
class PruneProblem(TypedDict):
    code: str
    where: str
    message: str
    hint: NotRequired[str]


@final
class PrunedItem(TypedDict):
    kind: Literal[
        'image', 'build-cache', 'commit', 'revision', 'deployment', 'import', 'upload', 'event', 'saved-files'
    ]
    provider_id: NotRequired[str]
    app: NotRequired[str]
    name: NotRequired[str]
    count: NotRequired[int]
    size_bytes: NotRequired[int | None]


@final
class PullRequestEvent(TypedDict):
    kind: NotRequired[Literal['pull_request']]
    action: Literal['opened', 'updated', 'closed']
    number: int
    branch: str
    base_branch: str
    is_fork: bool
    updated_at: str


@final
class PushBody(TypedDict):
    webhook: NotRequired[bool]
    poll_interval_s: NotRequired[int | None]
    rotate_secret: NotRequired[bool]


@final
class PushEvent(TypedDict):
    kind: NotRequired[Literal['push']]
    ref: str
    is_deleted: NotRequired[bool]


@final
class PushView(TypedDict):
    app: str
    enabled: bool
    ref: str
    webhook_path: str | None
    poll_interval_s: int | None
    secret: NotRequired[str | None]


@final
class QuorumMember(TypedDict):
    group: str
    status: list[str]
    wait: list[str]
    step_down: list[str]
    leave: list[str]
    promote: list[str]


@final
class Quota(TypedDict):
    cpu_millis: NotRequired[int | None]
    memory_bytes: NotRequired[int | None]
    gpu_millis: NotRequired[int | None]
    storage_bytes: NotRequired[int | None]
    bandwidth_bps: NotRequired[int | None]
    workloads: NotRequired[int | None]
    monthly_spend: NotRequired[float | None]
    requests_per_minute: NotRequired[int | None]
    tokens_per_minute: NotRequired[int | None]
    max_priority: NotRequired[int]
    grace_period_s: NotRequired[float]


@final
class QuotaAmounts(TypedDict):
    cpu_millis: NotRequired[int]
    memory_bytes: NotRequired[int]
    gpu_millis: NotRequired[int]
    storage_bytes: NotRequired[int]
    bandwidth_bps: NotRequired[int]
    workloads: NotRequired[int]


@final
class QuotaStatus(TypedDict):
    project: str
    quota: Quota
    used: QuotaAmounts
    spend: float
    exceeded: NotRequired[
        list[
            Literal['cpu_millis', 'memory_bytes', 'gpu_millis', 'storage_bytes', 'bandwidth_bps', 'workloads']
            | Literal['monthly_spend']
        ]
    ]
    exceeded_since: NotRequired[str | None]
    undeclared: NotRequired[list[str]]


@final
class ReceiverSettings(TypedDict):
    url: str
    min_severity: NotRequired[Literal['info', 'warning', 'critical']]


@final
class ReceiverView(TypedDict):
    failures: NotRequired[int]
    error: NotRequired[str]
    attempted_at: NotRequired[str | None]
    delivered_at: NotRequired[str | None]
    refreshed_at: NotRequired[str | None]
    name: str
    project: str | None
    scheme: str
    min_severity: Literal['info', 'warning', 'critical']
    state: Literal['untested', 'ok', 'failing', 'suspended']
    queued: int
    retry_at: str | None


@final
class RecentTraffic(TypedDict):
    over_s: float
    requests_per_s: float
    error_share: NotRequired[float | None]
    received_bytes_per_s: NotRequired[float]
    sent_bytes_per_s: NotRequired[float]
    mean_s: NotRequired[float | None]
    p50_s: NotRequired[float | None]
    p95_s: NotRequired[float | None]
    p99_s: NotRequired[float | None]


@final
class ReconcileBody(TypedDict):
    provider_id: NotRequired[str]
    remove_volumes: NotRequired[bool]


@final
class ReconciliationView(TypedDict):
    providers: list[ProviderDriftReport]


@final
class RecoveryKeyBody(TypedDict):
    public_key: str


@final
class RefreshTokenBody(TypedDict):
    refresh_token: str


@final
class RefsBody(TypedDict):
    url: str
    credential: NotRequired[str | None]


@final
class RegisterServiceBody(TypedDict):
    type: NotRequired[str]
    endpoints: list[str]
    health_check: NotRequired[str | None]
    health_interval_s: NotRequired[float]
    timeout_s: NotRequired[float]
    circuit_breaker: NotRequired[CircuitBreaker]
    dependencies: NotRequired[list[str]]
    resources: NotRequired[DeclaredResources]
    ttl_s: NotRequired[int | None]
    name: str


@final
class RegistryLogin(TypedDict):
    registry: str
    username: str
    pull_only: bool


@final
class RegistryLoginBody(TypedDict):
    username: str
    password: str
    verify: NotRequired[bool]
    pull_only: NotRequired[bool]


@final
class ReleasePhase(TypedDict):
    migration: NotRequired[list[str]]
    migrate: NotRequired[Literal['internal', 'always', 'never']]
    command: NotRequired[list[str]]
    setup: NotRequired[list[str]]
    suggestions: NotRequired[list[str]]
    keeps_entrypoint: NotRequired[bool]


@final
class ReleaseStep(TypedDict):
    kind: Literal['check', 'migration', 'release', 'setup']
    command: list[str]
    version: str
    warning: NotRequired[str]
    keeps_entrypoint: NotRequired[bool]


@final
class RemoteAccessBody(TypedDict):
    allow_remote_access: bool


@final
class RemoteRefs(TypedDict):
    default_branch: str
    branches: list[str]
    tags: list[str]


@final
class RenderTaskTemplateBody(TypedDict):
    parameters: NotRequired[dict[str, str]]


@final
class RenewAllocationBody(TypedDict):
    duration_secs: NotRequired[float | None]


@final
class RenewalBody(TypedDict):
    address: NotRequired[str]


@final
class ReplayBody(TypedDict):
    workflow_id: str
    run_id: NotRequired[str | None]


@final
class ReplayReport(TypedDict):
    workflow_id: str
    run_id: str
    same: bool
    difference: NotRequired[str]


@final
class ReplicationReport(TypedDict):
    members: list[MemberReport]
    has_quorum: bool
    accepts_writes: bool
    reason: NotRequired[str]
    checked_at: str
    is_stale: NotRequired[bool]


@final
class ResolvedInput(TypedDict):
    name: NotRequired[str]
    file_set: str


@final
class ResourceAmount(TypedDict):
    total: float
    used: float
    available: float


@final
class ResourceBindingList(TypedDict):
    bindings: list[BindingStatus]


@final
class ResourceConnection(TypedDict):
    apps: NotRequired[dict[str, ConnectionDetails]]
    local: NotRequired[ConnectionDetails | None]
    forward_command: NotRequired[list[str]]
    password: NotRequired[str | None]
    shell: NotRequired[list[str]]


@final
class ResourceForm(TypedDict):
    name: str
    type: Literal['kubernetes', 'docker', 'vm']
    url: NotRequired[str]
    token: NotRequired[str]
    description: NotRequired[str]
    location: NotRequired[str]
    id: NotRequired[str | None]
    labels: NotRequired[dict[str, str]]
    config: NotRequired[dict[str, str]]


@final
class ResourceOrigin(TypedDict):
    type: str
    settings: dict[str, bool | int | float | str]
    primary: NotRequired[str]


@final
class ResourcePlacement(TypedDict):
    provider: NotRequired[str | None]
    region: NotRequired[str | None]
    pool: NotRequired[str | None]


@final
class ResourceRequirements(TypedDict):
    cpu_cores: NotRequired[float | None]
    memory_mb: NotRequired[int | None]
    storage_mb: NotRequired[int | None]
    gpu_required: NotRequired[bool]
    gpus: NotRequired[float | None]
    gpu_memory_mb: NotRequired[int | None]
    gpu_models: NotRequired[list[str]]
    devices: NotRequired[dict[str, int]]
    preferred_models: NotRequired[list[str]]


@final
class Resources(TypedDict):
    cpu_millis: NotRequired[int]
    memory_bytes: NotRequired[int]
    storage_bytes: NotRequired[int]
    gpu_millis: NotRequired[int]


@final
class RestartBody(TypedDict):
    component: NotRequired[str | None]


@final
class RestoreCheck(TypedDict):
    component: str
    level: Literal['checksum', 'files', 'sqlite', 'health', 'damaged']


@final
class RestoreOptions(TypedDict):
    into: NotRequired[str | None]
    components: NotRequired[list[str]]
    replace: NotRequired[bool]
    allow_damaged: NotRequired[bool]
    safety_backup: NotRequired[str | None]


@final
class Retention(TypedDict):
    last: NotRequired[int]
    daily: NotRequired[int]
    weekly: NotRequired[int]
    monthly: NotRequired[int]


@final
class RetryAccepted(TypedDict):
    workflow_id: str
    run_id: str
    url: NotRequired[str]
    follow: str
    description: str


@final
class RetryBody(TypedDict):
    env: NotRequired[dict[str, str]]
    secret_env: NotRequired[dict[str, str]]
    compose_files: NotRequired[list[str]]
    settings: NotRequired[dict[str, str]]
    secrets: NotRequired[dict[str, str]]
    component_secret_env: NotRequired[dict[str, dict[str, str]]]
    on_failure: NotRequired[Literal['rollback', 'hold', 'auto']]
    fetch: NotRequired[bool | None]
    orphan_volumes: NotRequired[bool]
    keep_containers: NotRequired[bool]


@final
class RevisionChange(TypedDict):
    component: str
    field: str
    change: Literal['added', 'removed', 'changed']
    before: str | None
    after: str | None
    secret: bool


@final
class RevisionDiff(TypedDict):
    changes: list[RevisionChange]


@final
class RevisionResponses(TypedDict):
    instances: list[str]
    requests: int
    errors: int
    error_share: float
    p95_ms: int | None


@final
class RevocationBody(TypedDict):
    node: str


@final
class RevokedNode(TypedDict):
    id: str
    name: str
    revocation_version: int
    warnings: NotRequired[list[str]]


@final
class RoleBinding(TypedDict):
    subject_kind: NotRequired[Literal['user', 'group']]
    subject: str
    role: Literal['viewer', 'deployer', 'operator', 'administrator']
    project: str | None
    permissions: NotRequired[
        list[Literal['app.add_capabilities', 'app.exec', 'peer.manage', 'provider.manage', 'task.run_process']]
    ]


@final
class RoleBindingBody(TypedDict):
    role: Literal['viewer', 'deployer', 'operator', 'administrator']
    permissions: NotRequired[
        list[Literal['app.add_capabilities', 'app.exec', 'peer.manage', 'provider.manage', 'task.run_process']]
    ]


@final
class RoleBindingList(TypedDict):
    bindings: list[RoleBinding]


@final
class RoleView(TypedDict):
    name: Literal['viewer', 'deployer', 'operator', 'administrator']
    project_actions: list[
        Literal[
            'account.manage',
            'account.read',
            'alert.manage',
            'alert.read',
            'alert.silence',
            'analysis.run',
            'app.add_capabilities',
            'app.adopt',
            'app.configure',
            'app.create',
            'app.delete',
            'app.deploy',
            'app.discard',
            'app.exec',
            'app.move',
            'app.operate',
            'app.read',
            'audit.read',
            'audit.verify',
            'backup.create',
            'backup.manage',
            'backup.manage_targets',
            'backup.read',
            'backup.restore',
            'binding.manage',
            'binding.read',
            'code.read',
            'code.write',
            'cost.read',
            'credential.manage',
            'docs.read',
            'firewall.read',
            'firewall.write',
            'group.manage',
            'group.read',
            'lease.manage',
            'lease.read',
            'logs.read',
            'model.call',
            'model.manage',
            'network.invite',
            'network.manage',
            'network.read',
            'node.add_wildcard_domains',
            'node.attach_resources',
            'node.back_up',
            'node.impersonate',
            'node.manage_secrets',
            'node.notify_private',
            'node.prune',
            'node.read',
            'node.read_files',
            'node.read_logs',
            'node.store_backups',
            'peer.manage',
            'peer.read',
            'placement.simulate',
            'project.configure',
            'project.manage',
            'project.read',
            'provider.manage',
            'provider.read',
            'quota.manage',
            'quota.read',
            'registry.manage',
            'registry.read',
            'resource.bind',
            'resource.configure',
            'resource.create',
            'resource.delete',
            'resource.read',
            'resource.rotate',
            'role.read',
            'run.read',
            'run.replay',
            'secret.list',
            'secret.write',
            'service.call',
            'service.expose',
            'service.read',
            'service.register',
            'service.register_private',
            'service.renew',
            'service_config.read',
            'service_config.write',
            'signing_key.rotate',
            'task.exec',
            'task.manage',
            'task.read',
            'task.run',
            'task.run_process',
            'temporal.access',
            'traffic.read',
            'traffic.write',
            'user.manage',
            'user.read',
            'volume.delete',
            'volume.read',
        ]
    ]
    all_projects_actions: list[
        Literal[
            'account.manage',
            'account.read',
            'alert.manage',
            'alert.read',
            'alert.silence',
            'analysis.run',
            'app.add_capabilities',
            'app.adopt',
            'app.configure',
            'app.create',
            'app.delete',
            'app.deploy',
            'app.discard',
            'app.exec',
            'app.move',
            'app.operate',
            'app.read',
            'audit.read',
            'audit.verify',
            'backup.create',
            'backup.manage',
            'backup.manage_targets',
            'backup.read',
            'backup.restore',
            'binding.manage',
            'binding.read',
            'code.read',
            'code.write',
            'cost.read',
            'credential.manage',
            'docs.read',
            'firewall.read',
            'firewall.write',
            'group.manage',
            'group.read',
            'lease.manage',
            'lease.read',
            'logs.read',
            'model.call',
            'model.manage',
            'network.invite',
            'network.manage',
            'network.read',
            'node.add_wildcard_domains',
            'node.attach_resources',
            'node.back_up',
            'node.impersonate',
            'node.manage_secrets',
            'node.notify_private',
            'node.prune',
            'node.read',
            'node.read_files',
            'node.read_logs',
            'node.store_backups',
            'peer.manage',
            'peer.read',
            'placement.simulate',
            'project.configure',
            'project.manage',
            'project.read',
            'provider.manage',
            'provider.read',
            'quota.manage',
            'quota.read',
            'registry.manage',
            'registry.read',
            'resource.bind',
            'resource.configure',
            'resource.create',
            'resource.delete',
            'resource.read',
            'resource.rotate',
            'role.read',
            'run.read',
            'run.replay',
            'secret.list',
            'secret.write',
            'service.call',
            'service.expose',
            'service.read',
            'service.register',
            'service.register_private',
            'service.renew',
            'service_config.read',
            'service_config.write',
            'signing_key.rotate',
            'task.exec',
            'task.manage',
            'task.read',
            'task.run',
            'task.run_process',
            'temporal.access',
            'traffic.read',
            'traffic.write',
            'user.manage',
            'user.read',
            'volume.delete',
            'volume.read',
        ]
    ]


@final
class RollbackBody(TypedDict):
    revision: NotRequired[int | None]
    run_jobs: NotRequired[bool]
    on_failure: NotRequired[Literal['rollback', 'hold', 'auto']]


@final
class RolloutStrategy(TypedDict):
    strategy: NotRequired[Literal['rolling', 'canary', 'blue-green', 'ab'] | None]
    steps: NotRequired[list[int]]
    header: NotRequired[str | None]
    cookie: NotRequired[str | None]
    preview: NotRequired[str | None]
    approval: NotRequired[bool | None]
    interval_s: NotRequired[float]
    timeout_s: NotRequired[float]
    keep_s: NotRequired[float | None]
    min_requests: NotRequired[int]
    max_error_increase: NotRequired[float]
    max_latency_ratio: NotRequired[float]
    is_inherited: NotRequired[bool]


@final
class RotatedKey(TypedDict):
    id: str


@final
class RotationCandidate(TypedDict):
    id: str
    name: str
    admin: bool
    status: Literal['alive', 'suspect', 'dead', 'left', 'revoked'] | Literal['unknown']
    needs_confirmation: bool
    lacks_recovery_key: bool


@final
class RotationCandidateList(TypedDict):
    candidates: list[RotationCandidate]


@final
class RouteBackend(TypedDict):
    component: str
    port: NotRequired[int]
    revision: NotRequired[int | None]
    weight: NotRequired[int]


@final
class RouteBody(TypedDict):
    component: str
    port: NotRequired[int]
    hosts: NotRequired[list[str]]
    path: NotRequired[str]
    headers: NotRequired[dict[str, str]]
    cookies: NotRequired[dict[str, str]]
    to: list[RouteBackend]
    mirror: NotRequired[str | None]
    timeout_s: NotRequired[float | None]
    retries: NotRequired[int | None]
    app: str


@final
class RouteView(TypedDict):
    id: str
    app: str
    component: str
    port: int
    protocol: Literal['http', 'grpc', 'websocket', 'tcp', 'udp'] | None
    derived: bool
    hosts: NotRequired[list[str]]
    path: NotRequired[str]
    headers: NotRequired[dict[str, str]]
    cookies: NotRequired[dict[str, str]]
    to: list[RouteBackend]
    mirror: NotRequired[str | None]
    timeout_s: NotRequired[float | None]
    retries: NotRequired[int | None]
    provider_id: NotRequired[str]
    inside: NotRequired[str]
    listens: NotRequired[str]
    published: NotRequired[str]
    limits: NotRequired[CircuitBreakerLimits | None]
    ejection: NotRequired[OutlierDetection | None]
    full: NotRequired[list[str]]
    refused_total: NotRequired[int | None]
    notes: NotRequired[list[str]]
    traffic: NotRequired[RecentTraffic | None]


@final
class RuleSwitch(TypedDict):
    enabled: bool


@final
class RunAccepted(TypedDict):
    workflow_id: str
    run_id: str
    url: NotRequired[str]
    follow: str


@final
class SaveEditsBody(TypedDict):
    parent: str
    message: str
    files: list[FileEdit]


@final
class SavedFiles(TypedDict):
    id: str
    app: str
    component: str
    instance: str
    provider_id: str
    deployment_id: NotRequired[str]
    storage: Literal['archive', 'container', 'incomplete']
    directories: list[str]
    restored: NotRequired[list[str]]
    carried: NotRequired[dict[str, str]]
    pending: NotRequired[list[str]]
    size_bytes: int
    saved_at: str
    expires_at: str


@final
class SavedFilesList(TypedDict):
    saved_files: list[SavedFiles]


@final
class ScaleBody(TypedDict):
    replicas: dict[str, int]


@final
class ScalingSchedule(TypedDict):
    cron: str
    duration_s: int
    min_replicas: int
    timezone: NotRequired[str]


@final
class ScheduleSettings(TypedDict):
    enabled: NotRequired[bool]
    every_hours: NotRequired[int]
    at: NotRequired[str]
    retention: NotRequired[Retention]
    target: NotRequired[str]
    verify_every_days: NotRequired[int]


@final
class SchedulerStatus(TypedDict):
    policy: Literal[
        'default',
        'first-fit',
        'bin-pack',
        'round-robin',
        'least-loaded',
        'weighted',
        'geographic',
        'random',
        'performance',
        'cost',
        'energy',
    ]
    configured_policy: Literal[
        'default',
        'first-fit',
        'bin-pack',
        'round-robin',
        'least-loaded',
        'weighted',
        'geographic',
        'random',
        'performance',
        'cost',
        'energy',
    ]
    is_overridden: bool
    policies: list[PolicyDescription]


@final
class Scope(TypedDict):
    origin_id: str
    provider_id: str
    is_local: NotRequired[bool]


@final
class SecretBody(TypedDict):
    value: str
    urls: NotRequired[list[str]]


@final
class SecretNames(TypedDict):
    names: list[str]
    credentials: dict[str, CredentialScope]


@final
class ServeModelBody(TypedDict):
    source: str
    upload: NotRequired[ModelWeights | None]
    name: NotRequired[str | None]
    engine: NotRequired[str | None]
    provider: NotRequired[str | None]
    config: NotRequired[dict[str, bool | int | float | str]]
    token_secret: NotRequired[str | None]


@final
class ServedPort(TypedDict):
    component: str
    port: int
    protocol: NotRequired[Literal['http', 'grpc', 'websocket', 'tcp', 'udp']]
    host_port: NotRequired[int | None]
    host_ip: NotRequired[str | None]
    address_index: NotRequired[int]
    health: NotRequired[HealthCheck | None]
    limits: NotRequired[CircuitBreakerLimits | None]
    ejection: NotRequired[OutlierDetection | None]
    session_affinity: NotRequired[Literal['cookie', 'client-ip'] | None]
    keep_alive: NotRequired[bool]
    backends: NotRequired[PortBackends | None]


@final
class ServiceCallResult(TypedDict):
    status: int
    headers: dict[str, str]
    body: str
    encoding: Literal['text', 'base64']


@final
class ServiceCatalog(TypedDict):
    services: list[CatalogService]


@final
class ServiceConfig(TypedDict):
    version: NotRequired[int]
    values: NotRequired[dict[str, JsonValue]]
    actor: NotRequired[str]
    created_at: NotRequired[str | None]


@final
class ServiceConfigList(TypedDict):
    versions: list[ServiceConfig]


@final
class ServiceConfigUpdate(TypedDict):
    values: dict[str, JsonValue]
    expected_version: NotRequired[int | None]


@final
class ServiceEndpoint(TypedDict):
    address: str
    health: Literal['healthy', 'unhealthy', 'ejected', 'unknown']
    message: NotRequired[str]


@final
class ServiceKey(TypedDict):
    url: str
    key: str


@final
class ServiceSpec(TypedDict):
    type: NotRequired[str]
    endpoints: list[str]
    health_check: NotRequired[str | None]
    health_interval_s: NotRequired[float]
    timeout_s: NotRequired[float]
    circuit_breaker: NotRequired[CircuitBreaker]
    dependencies: NotRequired[list[str]]
    resources: NotRequired[DeclaredResources]
    ttl_s: NotRequired[int | None]


@final
class Setting(TypedDict):
    type: NotRequired[Literal['string', 'integer', 'boolean', 'size', 'cores']]
    description: NotRequired[str]
    default: NotRequired[bool | int | str | None]
    choices: NotRequired[list[bool | int | str]]
    pattern: NotRequired[str | None]
    minimum: NotRequired[int | None]
    maximum: NotRequired[int | None]
    immutable: NotRequired[bool]


@final
class SettingChange(TypedDict):
    key: str
    action: Literal['create', 'update', 'remove', 'keep']
    before: NotRequired[dict[str, object] | None]
    after: NotRequired[dict[str, object] | None]
    summary: NotRequired[str]
    reason: NotRequired[str]
    location: NotRequired[str]
    is_early: NotRequired[bool]


@final
class SharedMount(TypedDict):
    resource: str
    key: str
    path: str
    read_only: NotRequired[bool]


@final
class SignInMethods(TypedDict):
    password: bool
    oidc: OidcMethod | None


@final
class Silence(TypedDict):
    rule: NotRequired[str | None]
    app: NotRequired[str | None]
    component: NotRequired[str | None]
    comment: NotRequired[str]
    id: str
    project: str | None
    actor: str
    ends_at: str


@final
class SilenceList(TypedDict):
    silences: list[Silence]


@final
class SimulatedProvider(TypedDict):
    id: str
    cpu_millis: int
    memory_bytes: int
    storage_bytes: NotRequired[int]
    gpus: NotRequired[int]
    gpu_model: NotRequired[str]
    gpu_memory_bytes: NotRequired[int]
    region: NotRequired[str]
    labels: NotRequired[dict[str, str]]
    pools: NotRequired[list[str]]


@final
class SimulatedWorkload(TypedDict):
    kind: Literal['application', 'task', 'claim', 'allocation']
    id: str
    name: NotRequired[str]
    replica: NotRequired[int | None]
    outcome: Literal['moves', 'starts', 'waits', 'lost', 'refused']
    source: NotRequired[str]
    target: NotRequired[str]
    devices: NotRequired[list[DeviceGrant]]
    preempted_by: NotRequired[str]
    reason: NotRequired[str]
    is_hypothetical: NotRequired[bool]


@final
class SourceEdit(TypedDict):
    base: str
    pack: str


@final
class SourceRewrite(TypedDict):
    file: str
    line: NotRequired[int | None]
    old: NotRequired[str]
    new: str
    reason: str
    step: NotRequired[str]
    container_file: NotRequired[ContainerFile | None]


@final
class SourceSnapshot(TypedDict):
    app: str
    git: GitSource
    commit: str
    tree: str
    message: NotRequired[str]
    author: NotRequired[str]
    fetched_at: str
    edit: NotRequired[SourceEdit | None]


@final
class StatusHealthCheck(TypedDict):
    name: str
    status: Literal['pass', 'fail']
    message: NotRequired[str | None]
    lastCheck: str


@final
class StatusLogEntry(TypedDict):
    timestamp: str
    level: Literal['info', 'warn', 'error']
    message: str
    source: NotRequired[str | None]


@final
class StatusMetrics(TypedDict):
    requestsPerSecond: NotRequired[float | None]
    responseTime: NotRequired[float | None]
    errorRate: NotRequired[float | None]


@final
class StepSpan(TypedDict):
    step: str
    started_at: str
    finished_at: NotRequired[str | None]


@final
class StoredSecret(TypedDict):
    name: str
    outdated_apps: list[str]
    scope: CredentialScope | None


@final
class StoredStream(TypedDict):
    snapshot: str
    path: str
    size_bytes: int
    sha256: str


@final
class StoredVolumeFile(TypedDict):
    size_bytes: int
    sha256: str


@final
class StrandedWork(TypedDict):
    app: str
    instances: list[str]
    volumes: list[str]
    message: str
    hint: str


@final
class TaskBuild(TypedDict):
    commit: NotRequired[str]
    image: NotRequired[str]
    architectures: NotRequired[list[str]]


@final
class TaskError(TypedDict):
    code: str
    message: str
    where: NotRequired[str]
    hint: NotRequired[str]


@final
class TaskExecBody(TypedDict):
    command: list[str]


@final
class TaskFile(TypedDict):
    path: str
    type: NotRequired[Literal['file', 'directory']]
    size_bytes: NotRequired[int]
    is_executable: NotRequired[bool]
    sha256: NotRequired[str]
    offset: NotRequired[int]


@final
class TaskFileLimits(TypedDict):
    max_bytes: int
    max_files: int


@final
class TaskFileList(TypedDict):
    files: list[TaskFile]


@final
class TaskInput(TypedDict):
    name: NotRequired[str]
    upload: NotRequired[str | None]
    task: NotRequired[str | None]


@final
class TaskLogLine(TypedDict):
    offset: int
    attempt: int
    time: str
    stream: NotRequired[Literal['stdout', 'stderr']]
    text: str


@final
class TaskOutputs(TypedDict):
    file_count: NotRequired[int]
    size_bytes: NotRequired[int]
    skipped_count: NotRequired[int]
    skipped: NotRequired[list[str]]
    error: NotRequired[TaskError | None]
    is_retained: NotRequired[bool]
    is_collecting: NotRequired[bool]


@final
class TaskResources(TypedDict):
    cpu_millis: NotRequired[int]
    memory_bytes: NotRequired[int]
    storage_bytes: NotRequired[int]
    gpu_millis: NotRequired[int]
    bandwidth_bps: NotRequired[int]


@final
class TaskSource(TypedDict):
    url: str
    ref: NotRequired[str]
    credential: NotRequired[str | None]
    subdir: NotRequired[str]


@final
class TaskUpload(TypedDict):
    id: str
    type: Literal['file', 'directory']
    size_bytes: int
    file_count: int
    expires_at: str


@final
class TaskVolume(TypedDict):
    name: NotRequired[str | None]
    host_path: NotRequired[str | None]
    path: str
    read_only: NotRequired[bool]


@final
class TemporalLink(TypedDict):
    url: str
    expires_at: str


@final
class TemporalLinkRequest(TypedDict):
    workflow_id: NotRequired[str]
    run_id: NotRequired[str]


@final
class TemporalProfile(TypedDict):
    address: str
    namespace: str
    api_key: str
    expires_at: str


@final
class ThresholdCondition(TypedDict):
    for_s: NotRequired[float]
    keep_firing_s: NotRequired[float]
    type: Literal['threshold']
    metric: Literal[
        'cpu_millis',
        'memory_bytes',
        'gpu_millis',
        'gpu_memory_bytes',
        'storage_bytes',
        'received_bytes_per_s',
        'sent_bytes_per_s',
        'requests_per_s',
        'error_share',
        'mean_s',
        'p95_s',
        'memory_percent',
        'storage_percent',
        'down_replicas',
        'writes_refused',
        'missing_members',
        'replication_lag_bytes',
        'certificate_days_left',
        'receiver_failures',
        'disk_percent',
        'host_cpu_percent',
        'host_memory_percent',
        'peer_down',
        'provider_down',
        'controller_failing',
        'process_down',
    ]
    above: NotRequired[float | None]
    below: NotRequired[float | None]


@final
class Throughput(TypedDict):
    received_bytes_per_s: float
    sent_bytes_per_s: float
    received_bytes: int
    sent_bytes: int


@final
class Timeline(TypedDict):
    steps: NotRequired[list[StepSpan]]
    operations: NotRequired[list[OperationSpan]]
    attempt: NotRequired[int]


@final
class TokenPair(TypedDict):
    access_token: str
    token_type: NotRequired[Literal['Bearer']]
    expires_in: int
    refresh_token: str
    username: str


@final
class TokenScope(TypedDict):
    projects: list[str] | None
    role: NotRequired[Literal['viewer', 'deployer', 'operator', 'administrator'] | None]
    actions: NotRequired[
        list[
            Literal[
                'account.manage',
                'account.read',
                'alert.manage',
                'alert.read',
                'alert.silence',
                'analysis.run',
                'app.add_capabilities',
                'app.adopt',
                'app.configure',
                'app.create',
                'app.delete',
                'app.deploy',
                'app.discard',
                'app.exec',
                'app.move',
                'app.operate',
                'app.read',
                'audit.read',
                'audit.verify',
                'backup.create',
                'backup.manage',
                'backup.manage_targets',
                'backup.read',
                'backup.restore',
                'binding.manage',
                'binding.read',
                'code.read',
                'code.write',
                'cost.read',
                'credential.manage',
                'docs.read',
                'firewall.read',
                'firewall.write',
                'group.manage',
                'group.read',
                'lease.manage',
                'lease.read',
                'logs.read',
                'model.call',
                'model.manage',
                'network.invite',
                'network.manage',
                'network.read',
                'node.add_wildcard_domains',
                'node.attach_resources',
                'node.back_up',
                'node.impersonate',
                'node.manage_secrets',
                'node.notify_private',
                'node.prune',
                'node.read',
                'node.read_files',
                'node.read_logs',
                'node.store_backups',
                'peer.manage',
                'peer.read',
                'placement.simulate',
                'project.configure',
                'project.manage',
                'project.read',
                'provider.manage',
                'provider.read',
                'quota.manage',
                'quota.read',
                'registry.manage',
                'registry.read',
                'resource.bind',
                'resource.configure',
                'resource.create',
                'resource.delete',
                'resource.read',
                'resource.rotate',
                'role.read',
                'run.read',
                'run.replay',
                'secret.list',
                'secret.write',
                'service.call',
                'service.expose',
                'service.read',
                'service.register',
                'service.register_private',
                'service.renew',
                'service_config.read',
                'service_config.write',
                'signing_key.rotate',
                'task.exec',
                'task.manage',
                'task.read',
                'task.run',
                'task.run_process',
                'temporal.access',
                'traffic.read',
                'traffic.write',
                'user.manage',
                'user.read',
                'volume.delete',
                'volume.read',
            ]
        ]
    ]
    models: NotRequired[list[str]]


@final
class TopologyLink(TypedDict):
    source: str
    target: str
    is_connected: bool
    rtt_s: float | None


@final
class TopologyNode(TypedDict):
    id: str
    name: str
    address: str
    region: str
    datacenter: str
    status: Literal['alive', 'suspect', 'dead', 'left', 'revoked']
    verified: bool


@final
class Ulimit(TypedDict):
    soft: int
    hard: int


@final
class UnsetVariable(TypedDict):
    name: str
    component: NotRequired[str | None]
    location: NotRequired[str]
    message: NotRequired[str]
    sensitive: NotRequired[bool]


@final
class UpdateResourceBody(TypedDict):
    config: NotRequired[dict[str, bool | int | float | str]]
    force: NotRequired[bool]


@final
class UploadLimits(TypedDict):
    max_bytes: NotRequired[int]
    max_files: NotRequired[int]
    max_project_bytes: NotRequired[int]


@final
class UploadState(TypedDict):
    commit: str
    missing: list[str]


@final
class UploadedFile(TypedDict):
    path: str
    mode: NotRequired[Literal['100644', '100755', '120000']]
    blob: str
    size_bytes: int


@final
class Usage(TypedDict):
    cpu_millis: NotRequired[float | None]
    memory_bytes: NotRequired[float | None]
    gpu_millis: NotRequired[float | None]
    gpu_memory_bytes: NotRequired[float | None]
    storage_bytes: NotRequired[float | None]
    received_bytes_per_s: NotRequired[float | None]
    sent_bytes_per_s: NotRequired[float | None]
    requests_per_s: NotRequired[float | None]
    error_share: NotRequired[float | None]
    mean_s: NotRequired[float | None]
    p95_s: NotRequired[float | None]


@final
class UsageSeries(TypedDict):
    name: str
    replica: NotRequired[int | None]
    cpu_millis: NotRequired[list[float | None] | None]
    memory_bytes: NotRequired[list[float | None] | None]
    gpu_millis: NotRequired[list[float | None] | None]
    gpu_memory_bytes: NotRequired[list[float | None] | None]
    storage_bytes: NotRequired[list[float | None] | None]
    received_bytes_per_s: NotRequired[list[float | None] | None]
    sent_bytes_per_s: NotRequired[list[float | None] | None]
    requests_per_s: NotRequired[list[float | None] | None]
    error_share: NotRequired[list[float | None] | None]
    mean_s: NotRequired[list[float | None] | None]
    p95_s: NotRequired[list[float | None] | None]


@final
class User(TypedDict):
    name: str
    issuer: NotRequired[str | None]
    subject: NotRequired[str | None]
    groups: NotRequired[list[str]]
    has_password: NotRequired[bool]
    disabled: NotRequired[bool]
    created_at: str
    signed_in_at: NotRequired[str | None]


@final
class UserBody(TypedDict):
    name: str
    password: NotRequired[str | None]
    groups: NotRequired[list[str]]


@final
class UserList(TypedDict):
    users: list[User]


@final
class UserPatch(TypedDict):
    disabled: NotRequired[bool | None]
    groups: NotRequired[list[str] | None]


@final
class Variable(TypedDict):
    name: str
    component: str | None
    value: str | None
    secret: bool
    state: Literal['applied', 'pending', 'removing']
    inherited: NotRequired[bool]


@final
class VariableChanges(TypedDict):
    env: NotRequired[dict[str, str]]
    secret_env: NotRequired[dict[str, str]]
    unset: NotRequired[list[str]]


@final
class VariableList(TypedDict):
    variables: list[Variable]


@final
class VariablesBody(TypedDict):
    env: NotRequired[dict[str, str]]
    secret_env: NotRequired[dict[str, str]]
    compose_files: NotRequired[list[str]]


@final
class VerifyAuditBody(TypedDict):
    checkpoint: NotRequired[AuditCheckpoint | None]


@final
class VmOptions(TypedDict):
    cloud_init: NotRequired[str]
    boot_timeout_s: NotRequired[float | None]


@final
class Volume(TypedDict):
    name: str
    path: str
    read_only: NotRequired[bool]
    owner_component: NotRequired[str | None]
    seed: NotRequired[Literal['directory', 'file'] | None]
    concurrent: NotRequired[bool]
    key: NotRequired[str | None]


@final
class VolumeChecksum(TypedDict):
    sha256: str
    files: int
    size_bytes: int


@final
class VolumeConfirmation(TypedDict):
    component: str
    provider: NotRequired[str]


@final
class VolumeCreation(TypedDict):
    component: str
    directories: list[str]


@final
class VolumeFile(TypedDict):
    name: str
    type: Literal['directory', 'file', 'symlink', 'special']
    size_bytes: int


@final
class VolumeFileList(TypedDict):
    files: list[VolumeFile]
    count: int


@final
class VolumeLocation(TypedDict):
    provider_id: str
    key: str


@final
class VolumeRecord(TypedDict):
    app: str
    key: str
    provider_id: str
    epoch: NotRequired[int]
    is_unconfirmed: NotRequired[bool]


@final
class VolumeView(TypedDict):
    name: str
    kind: NotRequired[Literal['application', 'named', 'task', 'claim', 'cache']]
    short_name: NotRequired[str]
    copy_of: NotRequired[str]
    project: NotRequired[str]
    app: str
    component: str
    provider_id: str
    state: Literal['in-use', 'idle', 'orphaned']
    size_bytes: NotRequired[int | None]


@final
class Witness(TypedDict):
    id: str
    name: str


@final
class Workload(TypedDict):
    provider_id: str
    app: str
    component: str
    instances: int
    running: int


@final
class ProblemDetails(TypedDict):
    type: str
    title: str
    status: int
    detail: str
    code: str
    hint: NotRequired[str]
    where: NotRequired[str]
    component: NotRequired[str]
    log: NotRequired[list[str]]


@final
class AnalyzeResult(TypedDict):
    app: str
    commit: NotRequired[str]
    tree: str
    components: list[str]
    edges: int
    warnings: NotRequired[list[str]]
    cached: bool
    variables_digest: NotRequired[str]


@final
class BackupResult(TypedDict):
    id: str
    app: str
    target: str
    size_bytes: int


@final
class BindingResult(TypedDict):
    app: str
    resource: str
    revision: NotRequired[int]
    notes: NotRequired[list[str]]


@final
class ChangeResult(TypedDict):
    app: str
    deployment_id: str
    revision: int
    status: Literal['running', 'succeeded', 'failed', 'rolled-back', 'cancelled']
    addresses: NotRequired[dict[str, str]]
    on_all_interfaces: NotRequired[list[str]]
    duration_s: NotRequired[float]
    notes: NotRequired[list[str]]
    problems: NotRequired[list[Problem]]
    rollout: NotRequired[str]


@final
class ImportAppResult(TypedDict):
    app: str
    commit: str
    tree: str
    changed: bool


@final
class LogMarker(TypedDict):
    pass


@final
class ResourceResult(TypedDict):
    resource: str
    notes: NotRequired[list[str]]


@final
class RotationResult(TypedDict):
    resource: str
    restarted: NotRequired[list[str]]
    notes: NotRequired[list[str]]


@final
class AdvertisedProvider(TypedDict):
    id: str
    name: NotRequired[str]
    type: str
    host: NotRequired[str]
    port: NotRequired[int]
    machine: NotRequired[str]
    status: NotRequired[Literal['active', 'unreachable', 'draining']]
    is_cordoned: NotRequired[bool]
    architecture: NotRequired[str]
    labels: NotRequired[dict[str, str]]
    capabilities: NotRequired[ProviderCapabilities]
    attributes: NotRequired[ProviderAttributes]
    share: NotRequired[Resources | None]
    total: NotRequired[Resources]
    available: NotRequired[Resources]
    devices: NotRequired[list[Device]]
    device_share: NotRequired[dict[str, int]]


@final
class AlertList(TypedDict):
    alerts: list[AlertView]


@final
class AlertRule(TypedDict):
    condition: ThresholdCondition | AnomalyCondition | EventCondition
    severity: NotRequired[Literal['info', 'warning', 'critical']]
    app: NotRequired[str | None]
    component: NotRequired[str | None]
    description: NotRequired[str]
    enabled: NotRequired[bool]
    name: str
    project: NotRequired[str | None]
    is_builtin: NotRequired[bool]


@final
class AlertRuleList(TypedDict):
    rules: list[AlertRule]


@final
class AlertRuleSpec(TypedDict):
    condition: ThresholdCondition | AnomalyCondition | EventCondition
    severity: NotRequired[Literal['info', 'warning', 'critical']]
    app: NotRequired[str | None]
    component: NotRequired[str | None]
    description: NotRequired[str]
    enabled: NotRequired[bool]


@final
class AllocatedResources(TypedDict):
    cpu_cores: float
    memory_mb: int
    storage_mb: int
    gpus: float
    devices: list[DeviceGrant]


@final
class ApiTokenBody(TypedDict):
    description: str
    scope: TokenScope
    lifetime_s: NotRequired[int]
    user: NotRequired[str | None]


@final
class Application(TypedDict):
    id: str
    name: str
    description: str
    gitUrl: str
    branch: str
    commitHash: str | None
    type: Literal['web', 'api', 'worker', 'database'] | None
    image: NotRequired[str | None]
    command: NotRequired[list[str] | None]
    env: NotRequired[dict[str, str]]
    resources: ApplicationResources
    ports: NotRequired[list[ApplicationPort]]
    healthCheck: NotRequired[ApplicationHealthCheck | None]
    status: Literal['idle', 'running', 'stopped', 'error', 'deploying']
    instances: int
    runningOn: list[str]
    lastDeployed: str | None
    createdAt: str
    updatedAt: str


@final
class ApplicationStatus(TypedDict):
    id: str
    name: str
    status: Literal['running', 'stopped', 'error', 'warning']
    state: Literal[
        'idle',
        'importing',
        'deploying',
        'running',
        'degraded',
        'stopping',
        'stopped',
        'failed',
        'deleting',
        'unknown',
    ]
    uptime: str
    uptimeSeconds: NotRequired[float | None]
    instances: int
    restarts: int
    runningOn: list[str]
    cpu: NotRequired[float | None]
    memory: NotRequired[float | None]
    network: NotRequired[float | None]
    storage: NotRequired[float | None]
    storageBytes: NotRequired[int | None]
    metrics: StatusMetrics
    health: Literal['healthy', 'unhealthy', 'unknown']
    healthChecks: list[StatusHealthCheck]
    logs: list[StatusLogEntry]
    lastUpdated: str


@final
class AttachedServer(TypedDict):
    name: str
    url: str
    replicas: list[ModelReplica]
    shared_models: list[str]


@final
class BackupPart(TypedDict):
    component: str
    volume: NotRequired[str]
    is_consistent: NotRequired[bool]
    frozen_s: NotRequired[float]
    secret_versions: NotRequired[dict[str, str]]
    stream: StoredStream


@final
class BackupRunAccepted(TypedDict):
    id: str
    app: str
    run: RunAccepted


@final
class BackupScheduleView(TypedDict):
    enabled: NotRequired[bool]
    every_hours: NotRequired[int]
    at: NotRequired[str]
    retention: NotRequired[Retention]
    target: NotRequired[str]
    verify_every_days: NotRequired[int]
    app: str
    project: str
    next_due_at: str | None


@final
class BuildSpec(TypedDict):
    context: NotRequired[str]
    dockerfile: NotRequired[str | None]
    dockerfile_inline: NotRequired[str | None]
    is_custom: NotRequired[bool]
    target: NotRequired[str | None]
    args: NotRequired[dict[str, str]]
    secrets: NotRequired[list[EnvVar]]
    overlay: NotRequired[list[list[object]]]
    nonce: NotRequired[str]
    secret_versions: NotRequired[dict[str, str]]


@final
class CaRotationBody(TypedDict):
    recovery_key: str
    members: list[KeptMember]


@final
class CallServiceBody(TypedDict):
    service: str
    method: NotRequired[Literal['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS']]
    path: NotRequired[str]
    headers: NotRequired[dict[str, str]]
    body: NotRequired[JsonValue]
    encoding: NotRequired[Literal['text', 'base64']]


@final
class CapacityView(TypedDict):
    total: Resources
    used: Resources
    available: Resources
    reserved: Resources


@final
class ClaimOptions(TypedDict):
    ports: NotRequired[list[ClaimPort]]
    ttl_s: NotRequired[float | None]
    idle_timeout_s: NotRequired[float | None]


@final
class ClaimState(TypedDict):
    options: NotRequired[ClaimOptions]
    endpoints: NotRequired[list[ClaimEndpoint]]
    started_at: NotRequired[str | None]
    first_attempt: NotRequired[int]
    crashes: NotRequired[int]
    restart_at: NotRequired[str | None]
    idle_s: NotRequired[float]
    measured_at: NotRequired[str | None]
    used_at: NotRequired[str | None]
    ending: NotRequired[Literal['Expired', 'Reclaimed'] | None]


@final
class ClaimStatus(TypedDict):
    phase: Literal['Pending', 'Scheduled', 'Running', 'Stopping', 'Stopped', 'Failed']
    reason: NotRequired[str]
    error: NotRequired[TaskError | None]
    node_name: NotRequired[str]
    provider_id: NotRequired[str]
    container_id: NotRequired[str]
    devices: NotRequired[list[DeviceGrant]]
    endpoints: NotRequired[list[ClaimEndpoint]]
    restarts: NotRequired[int]
    idle_s: NotRequired[float | None]


@final
class CommitDiff(TypedDict):
    from_commit: str
    to_commit: str
    files: list[FileDifference]
    total: int
    unified: str | None
    unified_truncated: bool


@final
class CompatAgentStatus(TypedDict):
    cpu_cores: int
    total_memory_mb: int
    available_memory_mb: int
    gpus: list[CompatGpu]
    supported_models: list[str]
    current_load: float
    node_id: str
    name: str
    status: NotRequired[Literal['Online']]
    health: Literal['healthy', 'degraded']
    active_allocations: int


@final
class CompatAnalyzedComponent(TypedDict):
    id: str
    name: str
    type: str
    language: str | None
    framework: str | None
    requirements: CompatRequirements


@final
class CompatClaim(TypedDict):
    id: str
    createdAt: str
    spec: CompatClaimSpec
    status: CompatClaimStatus


@final
class CompatComponent(TypedDict):
    id: str
    name: str
    type: str
    status: Literal['idle', 'running', 'stopped', 'error', 'deploying']
    provider_id: str
    container_id: str
    resources: CompatRequirements


@final
class CompatComponentList(TypedDict):
    components: list[CompatComponent]


@final
class CompatDag(TypedDict):
    edges: list[CompatEdge]


@final
class CompatDagWithComponents(TypedDict):
    edges: list[CompatEdge]
    components: list[CompatAnalyzedComponent]


@final
class CompatNode(TypedDict):
    id: str
    name: str
    address: str
    port: int
    mode: Literal['Master', 'Slave']
    resources: CompatNodeResources
    allow_remote_access: bool
    last_seen: str
    status: Literal['Online', 'Offline']
    health: Literal['healthy', 'suspect', 'unhealthy']
    region: str
    datacenter: str
    verified: bool


@final
class CompatNodeList(TypedDict):
    nodes: list[CompatNode]


@final
class CompatPeer(TypedDict):
    address: str
    status: Literal['active', 'suspect', 'dead', 'left', 'revoked']
    last_seen: str
    providers: list[CompatPeerProvider]
    id: str
    name: str
    verified: bool


@final
class CompatPeerList(TypedDict):
    nodes: list[CompatPeer]
    hint: NotRequired[str]


@final
class CompatProvider(TypedDict):
    id: str
    name: str
    type: str
    host: str
    port: int
    status: str
    capacity: CompatProviderCapacity


@final
class CompatProviderList(TypedDict):
    providers: list[CompatProvider]


@final
class ComponentEvidence(TypedDict):
    component: str
    replicas: int
    history_hours: int
    reserved: Resources
    peak_cpu_millis: int
    peak_memory_bytes: int
    peak_network_bytes_per_s: int | None
    peak_requests_per_s: float | None


@final
class ComponentUsage(TypedDict):
    name: str
    usage: Usage


@final
class ComputeResource(TypedDict):
    id: str
    name: str
    type: Literal['docker', 'kubernetes', 'process', 'qemu', 'vm', 'peer', 'memory']
    url: str
    token: str
    status: Literal['connected', 'disconnected', 'error']
    cpu: ResourceAmount
    memory: ResourceAmount
    storage: ResourceAmount
    gpu: ResourceAmount | None
    description: str
    tags: list[str]
    location: str
    lastUpdated: str
    createdAt: str
    problem: str
    hint: str
    unmeasured: list[Literal['cpu', 'memory', 'storage', 'gpu']]
    origin: Literal['internal', 'external', 'discovered']
    node: str
    node_id: str
    version: str
    architecture: str
    is_registered: bool
    credentials: list[str]
    counts_in_total: NotRequired[bool]


@final
class ComputeResourceList(TypedDict):
    hostname: str
    os: str
    kernel: str
    architecture: str
    booted_at: str
    cpu: HostCpu | None
    memory: HostMemory | None
    disks: list[HostDisk] | None
    network_interfaces: list[HostInterface] | None
    resources: list[ComputeResource]


@final
class ConfirmedVolumes(TypedDict):
    volumes: list[VolumeRecord]


@final
class ContainerOptions(TypedDict):
    network: NotRequired[Literal['app', 'none']]
    hostname: NotRequired[str | None]
    domain: NotRequired[str | None]
    extra_hosts: NotRequired[dict[str, str | Literal['host-gateway']]]
    dns: NotRequired[list[str]]
    dns_search: NotRequired[list[str]]
    dns_options: NotRequired[list[str]]
    init: NotRequired[bool]
    tty: NotRequired[bool]
    stdin: NotRequired[bool]
    stop_signal: NotRequired[str | None]
    stop_grace_period_s: NotRequired[float]
    drain_timeout_s: NotRequired[float | None]
    restart: NotRequired[Literal['always', 'on-failure']]
    read_only: NotRequired[bool]
    tmpfs: NotRequired[dict[str, str]]
    code_volumes: NotRequired[list[str]]
    shm_bytes: NotRequired[int]
    cpu_limit_millis: NotRequired[int]
    pids: NotRequired[int]
    bandwidth_bps: NotRequired[int]
    ulimits: NotRequired[dict[str, Ulimit]]
    sysctls: NotRequired[dict[str, str]]
    groups: NotRequired[list[str]]
    cap_drop: NotRequired[list[str]]
    oom_score: NotRequired[int]
    runtime: NotRequired[str | None]
    labels: NotRequired[dict[str, str]]


@final
class CostAdvice(TypedDict):
    kind: Literal['idle', 'oversized']
    project: str
    app: str
    component: NotRequired[str | None]
    summary: str
    evidence: list[ComponentEvidence]
    suggested: NotRequired[Resources | None]
    monthly_saving: CostAmounts
    command: list[str]


@final
class CostAdviceList(TypedDict):
    advice: list[CostAdvice]
    apps_without_history: list[str]
    min_history_hours: int


@final
class CostReport(TypedDict):
    start: str
    end: str
    by: Literal['application', 'task', 'project', 'provider', 'machine', 'peer', 'lease', 'model']
    rows: list[CostRow]
    models: NotRequired[list[ModelUsage]]
    row_count: int
    total: CostAmounts
    unpriced_providers: list[str]
    hint: str


@final
class CreateResourceBody(TypedDict):
    id: str
    type: str
    config: NotRequired[dict[str, bool | int | float | str]]
    url: NotRequired[str | None]
    placement: NotRequired[ResourcePlacement]
    reuse_data: NotRequired[bool]


@final
class CreateRouteBody(TypedDict):
    component: str
    port: NotRequired[int]
    hosts: NotRequired[list[str]]
    path: NotRequired[str]
    headers: NotRequired[dict[str, str]]
    cookies: NotRequired[dict[str, str]]
    to: list[RouteBackend]
    mirror: NotRequired[str | None]
    timeout_s: NotRequired[float | None]
    retries: NotRequired[int | None]
    app: str
    id: NotRequired[str | None]


@final
class CreatedApiToken(TypedDict):
    id: str
    user: str
    kind: Literal['password', 'oidc', 'api-token']
    description: NotRequired[str]
    scope: NotRequired[TokenScope | None]
    created_at: str
    expires_at: str
    token: str


@final
class Credential(TypedDict):
    id: str
    user: str
    kind: Literal['password', 'oidc', 'api-token']
    description: NotRequired[str]
    scope: NotRequired[TokenScope | None]
    created_at: str
    expires_at: str


@final
class Delivery(TypedDict):
    id: str
    app: str
    source: Literal['github', 'gitlab', 'gitea', 'bitbucket'] | Literal['poll']
    host_id: NotRequired[str]
    event: NotRequired[str]
    events: NotRequired[list[PushEvent | PullRequestEvent]]
    status: NotRequired[Literal['pending', 'deploying', 'succeeded', 'failed', 'superseded', 'ignored', 'rejected']]
    message: NotRequired[str]
    notes: NotRequired[list[str] | None]
    commit: NotRequired[str]
    checked_at: NotRequired[str | None]
    deployment_id: NotRequired[str]
    attempts: NotRequired[int]
    retry_at: NotRequired[str | None]
    duplicates: NotRequired[int]
    received_at: str


@final
class DeliveryList(TypedDict):
    deliveries: list[Delivery]


@final
class DeploymentFailure(TypedDict):
    code: str
    message: str
    hint: NotRequired[str]
    where: NotRequired[str]
    component: NotRequired[str]
    log: NotRequired[list[str]]
    observed: NotRequired[dict[str, str]]
    rollback_leftovers: NotRequired[list[str]]
    variables: NotRequired[list[UnsetVariable]]


@final
class DeploymentProgress(TypedDict):
    app: str
    deployment_id: NotRequired[str]
    revision: NotRequired[int]
    commit: NotRequired[str]
    status: NotRequired[Literal['running', 'succeeded', 'failed', 'rolled-back', 'cancelled']]
    step: NotRequired[str]
    components: NotRequired[list[ComponentProgress]]
    failure: NotRequired[DeploymentFailure | None]
    rollback_leftovers: NotRequired[list[str]]
    problems: NotRequired[list[Problem]]
    timeline: NotRequired[Timeline]


@final
class DetectedDag(TypedDict):
    edges: list[Edge]


@final
class DeviceList(TypedDict):
    devices: list[DeviceStatus]
    counted: list[CountedGpus]


@final
class DiscoveredProvider(TypedDict):
    node_id: str
    node_name: str
    status: Literal['active', 'unreachable', 'draining', 'unverified', 'suspect']
    provider: AdvertisedProvider


@final
class DomainList(TypedDict):
    domains: list[DomainView]


@final
class Drain(TypedDict):
    provider_id: str
    run_id: str
    status: Literal['running', 'succeeded', 'failed', 'cancelled']
    moves: list[DrainMoveProgress]
    failure: NotRequired[DeploymentFailure | None]


@final
class DrainBody(TypedDict):
    moves: list[MoveRequest]


@final
class DrainMove(TypedDict):
    app: str
    plan: MovePlan


@final
class DrainPlan(TypedDict):
    provider_id: str
    moves: list[DrainMove]
    remaining: list[DrainRemainder]
    unused_volumes: list[str]


@final
class EditBranch(TypedDict):
    head: str | None
    base: str | None
    commits: list[EditCommit]
    deployed: str | None
    deployed_is_edit: bool
    latest: str | None


@final
class EndpointList(TypedDict):
    endpoints: list[EndpointView]
    problem: NotRequired[str]


@final
class EnvPatch(TypedDict):
    env: NotRequired[dict[str, str]]
    secret_env: NotRequired[dict[str, str]]
    unset: NotRequired[list[str]]
    component: NotRequired[str | None]
    components: NotRequired[dict[str, VariableChanges]]


@final
class EnvUpdate(TypedDict):
    run: RunAccepted | None


@final
class EnvironmentView(TypedDict):
    name: str
    app: str
    kind: Literal['base', 'permanent', 'preview']
    ref: str
    status: Literal[
        'idle',
        'importing',
        'deploying',
        'running',
        'degraded',
        'stopping',
        'stopped',
        'failed',
        'deleting',
        'unknown',
    ]
    revision: int
    commit: str | None
    promotion: Promotion | None
    inherits_from: str | None
    inherit_variables: list[str]
    inherit_secrets: list[str]
    withheld_variables: list[str]
    urls: list[str]
    pull_request: int | None
    expires_at: str | None


@final
class FirewallRuleList(TypedDict):
    rules: list[FirewallRuleStatus]


@final
class Group(TypedDict):
    id: str
    name: str
    max_members: int
    state: Literal['invited', 'member']
    created_at: str
    leader: str
    leader_id: str
    term: int
    is_ordered: bool
    members: list[GroupMember]
    queue: list[GroupQueueEntry]
    invited_by: str
    invitation_expires_at: str | None


@final
class GroupList(TypedDict):
    groups: list[Group]


@final
class HostInfo(TypedDict):
    hostname: str
    os: str
    kernel: str
    architecture: str
    booted_at: str
    cpu: HostCpu | None
    memory: HostMemory | None
    disks: list[HostDisk] | None
    network_interfaces: list[HostInterface] | None


@final
class Instance(TypedDict):
    name: str
    app: str
    component: str
    replica: NotRequired[int]
    revision: NotRequired[int]
    epoch: NotRequired[int]
    provider_id: str
    spec_hash: str
    id: NotRequired[str]
    state: Literal['pending', 'created', 'running', 'exited', 'lost', 'removed', 'unknown']
    image: NotRequired[str]
    address: NotRequired[str | None]
    bridge: NotRequired[str]
    ports: NotRequired[list[PortBinding]]
    undeclared_ports: NotRequired[list[PortBinding]]
    volumes: NotRequired[list[str]]
    devices: NotRequired[list[DeviceGrant]]
    device_problem: NotRequired[str]
    unreached_ranks: NotRequired[list[int]]
    exit_code: NotRequired[int | None]
    oom_killed: NotRequired[bool]
    memory_limit_bytes: NotRequired[int]
    cpu_limit_millis: NotRequired[int]
    exceeded_disk_limit: NotRequired[bool]
    storage_stop: NotRequired[str]
    is_restarting: NotRequired[bool]
    preemption: NotRequired[Preemption | None]
    started_at: NotRequired[str | None]
    finished_at: NotRequired[str | None]
    message: NotRequired[str]
    notes: NotRequired[list[str]]
    problems: NotRequired[list[Problem]]


@final
class InstanceList(TypedDict):
    instances: list[Instance]


@final
class InstanceSpec(TypedDict):
    name: str
    app: str
    component: str
    kind: Literal['web', 'api', 'worker', 'database', 'cache', 'queue', 'job', 'static']
    owner: str
    revision: int
    replica: int
    epoch: int
    image: str
    image_pin: NotRequired[ImagePin | None]
    entrypoint: NotRequired[list[str] | None]
    command: NotRequired[list[str] | None]
    env: NotRequired[list[EnvVar]]
    ports: NotRequired[list[PortBinding]]
    volumes: NotRequired[list[Volume]]
    image_volumes: NotRequired[ImageVolumes]
    mounts: NotRequired[list[SharedMount]]
    host_mounts: NotRequired[list[HostMount]]
    resources: NotRequired[Resources]
    memory_burst: NotRequired[bool]
    memory_headroom_bytes: NotRequired[int]
    device_needs: NotRequired[DeviceNeeds]
    devices: NotRequired[list[DeviceGrant]]
    health: NotRequired[HealthCheck | None]
    user: NotRequired[str | None]
    capabilities: NotRequired[list[str]]
    working_dir: NotRequired[str | None]
    aliases: NotRequired[list[str]]
    gateway_hosts: NotRequired[dict[str, int]]
    network_size: NotRequired[int]
    files: NotRequired[list[ContainerFile]]
    container: NotRequired[ContainerOptions]
    secret_versions: NotRequired[dict[str, str]]
    singleton: NotRequired[bool]
    gang: NotRequired[GangNetwork | None]
    workload: NotRequired[Literal['container', 'process', 'vm']]
    task_files: NotRequired[bool]
    workdir_outputs: NotRequired[bool]
    allocation: NotRequired[str | None]
    vm: NotRequired[VmOptions]
    max_price: NotRequired[float | None]
    priority: NotRequired[int]
    preemptible: NotRequired[bool]
    is_claim: NotRequired[bool]
    project: NotRequired[str]
    image_app: NotRequired[str | None]


@final
class InstanceUsage(TypedDict):
    name: str
    component: str
    replica: int
    provider_id: str
    state: Literal['pending', 'created', 'running', 'exited', 'lost', 'removed', 'unknown']
    uptime_s: float | None
    restarts: int
    cpu_limit_millis: int
    memory_limit_bytes: int | None
    usage: Usage


@final
class LatestDrain(TypedDict):
    drain: Drain | None


@final
class LeavePlan(TypedDict):
    held: list[StrandedWork]
    on_peers: list[StrandedWork]


@final
class MachineCapacity(TypedDict):
    allocatable: Resources
    requested: NotRequired[dict[str, Resources]]


@final
class MachineType(TypedDict):
    resources: Resources
    usable: Resources
    architecture: str


@final
class ManagedResourceView(TypedDict):
    id: str
    project: str
    type: str
    kind: Literal['template', 'external', 'capacity', 'plugin']
    config: dict[str, bool | int | float | str]
    status: Literal[
        'pending', 'deploying', 'restoring', 'ready', 'degraded', 'unhealthy', 'failed', 'stopped', 'deleting'
    ]
    message: str
    url: str
    provider_id: str
    allocation_id: str
    bound_apps: list[str]
    is_configured: bool
    model: str
    preparation: ModelPreparation | None
    replication: ReplicationReport | None
    created_by: str
    created_at: str


@final
class ModelList(TypedDict):
    models: list[ModelView]
    endpoint: str


@final
class Move(TypedDict):
    id: str
    app: str
    plan: MovePlan
    actor: NotRequired[str]
    run_id: str
    deployment_id: NotRequired[str]
    status: NotRequired[Literal['running', 'awaiting-confirmation', 'completed', 'failed', 'cancelled']]
    step: NotRequired[Literal['preparing', 'copying', 'stopping', 'synchronizing', 'verifying', 'starting']]
    is_switched: NotRequired[bool]
    spare_copy: NotRequired[str]
    keeps_spare_copy: NotRequired[bool]
    placement_change: NotRequired[PlacementChange | None]
    size_bytes: NotRequired[int]
    copied_bytes: NotRequired[int]
    checksum: NotRequired[VolumeChecksum | None]
    downtime_s: NotRequired[float | None]
    failure: NotRequired[DeploymentFailure | None]
    started_at: str
    finished_at: NotRequired[str | None]


@final
class MoveAccepted(TypedDict):
    move: Move
    run: RunAccepted


@final
class MoveList(TypedDict):
    moves: list[Move]


@final
class NetworkUsage(TypedDict):
    received_bytes_per_s: float
    sent_bytes_per_s: float
    received_bytes: int
    sent_bytes: int
    interfaces: dict[str, Throughput]


@final
class NodeHealth(TypedDict):
    status: Literal['ok', 'degraded']
    checks: dict[str, Literal['ok', 'unreachable']]
    failing_controllers: NotRequired[list[str]]
    processes: NotRequired[ProcessHealth | None]


@final
class NodeIdentity(TypedDict):
    id: str
    node: str
    region: str
    datacenter: str
    owner: str
    version: str
    namespace: str
    task_queue: str
    public_url: str
    temporal_ui: str
    time: str
    processes: NotRequired[ProcessesView | None]


@final
class NodeInfo(TypedDict):
    id: str
    name: str
    address: NotRequired[str]
    join_address: NotRequired[str]
    ca_id: NotRequired[str]
    recovery_key_id: NotRequired[str]
    region: NotRequired[str]
    datacenter: NotRequired[str]
    mode: NotRequired[Literal['Master', 'Slave']]
    allow_remote_access: NotRequired[bool]
    version: NotRequired[str]
    is_upgrading: NotRequired[bool]
    resources: NotRequired[Resources]
    load: NotRequired[NodeLoad]
    supported_models: NotRequired[list[str]]
    providers: NotRequired[list[AdvertisedProvider]]


@final
class NodeLog(TypedDict):
    entries: list[NodeLogEntry]


@final
class NodeSchedule(TypedDict):
    enabled: NotRequired[bool]
    every_hours: NotRequired[int]
    at: NotRequired[str]
    retention: NotRequired[Retention]
    succeeded_at: NotRequired[str | None]
    failure: NotRequired[str]


@final
class NodeScheduleView(TypedDict):
    enabled: NotRequired[bool]
    every_hours: NotRequired[int]
    at: NotRequired[str]
    retention: NotRequired[Retention]
    succeeded_at: NotRequired[str | None]
    failure: NotRequired[str]
    project: str
    target: str
    next_due_at: str | None


@final
class OwnVolume(TypedDict):
    current: NotRequired[OwnVolumeLocation | None]
    pending: NotRequired[OwnVolumeLocation | None]
    abandoned: NotRequired[list[OwnVolumeLocation]]
    generation: NotRequired[int]
    failed_on: NotRequired[list[str]]
    checkpoints: NotRequired[list[Checkpoint]]
    is_copied: NotRequired[bool]
    saved: NotRequired[list[str]]
    copy_problem: NotRequired[str]


@final
class OwnerUsageRecord(TypedDict):
    project: NotRequired[str | None]
    kind: NotRequired[Literal['application', 'task', 'claim', 'allocation'] | None]
    workload: NotRequired[str | None]
    title: NotRequired[str | None]
    provider_id: NotRequired[str | None]
    direction: NotRequired[Literal['own', 'borrowed', 'lent'] | None]
    peer_id: NotRequired[str | None]
    peer_name: NotRequired[str | None]
    instance: str
    start: str
    end: str
    is_final: bool
    resources: Resources
    core_price: float
    memory_price: float
    gpu_price: float
    usage: CostAmounts


@final
class OwnerUsageRecordList(TypedDict):
    records: list[OwnerUsageRecord]
    is_truncated: bool


@final
class Peer(TypedDict):
    info: NodeInfo
    status: Literal['alive', 'suspect', 'dead', 'left', 'revoked']
    verified: NotRequired[bool]
    last_seen: str
    rtt_s: NotRequired[float | None]
    clock_skew_s: NotRequired[int | None]
    is_connected: NotRequired[bool]
    problem: NotRequired[str]


@final
class PeerLeaseStatus(TypedDict):
    id: str
    scope: Scope
    app: str
    origin_name: str
    controller_id: str
    epoch: NotRequired[int]
    state: NotRequired[Literal['reserved', 'active', 'released', 'expired', 'abandoned', 'evicted']]
    created_at: str
    renewed_at: str
    is_cleaned_up: NotRequired[bool]
    instances: list[str]
    resources: Resources
    volumes: list[str] | None
    expires_at: str | None
    silent_s: float
    restart_problems: dict[str, str]


@final
class PeerList(TypedDict):
    peers: list[Peer]
    added_addresses: list[str]
    hint: NotRequired[str]


@final
class PlacementRecord(TypedDict):
    policy: NotRequired[str]
    reason: NotRequired[str]
    scores: NotRequired[list[ProviderScore]]
    rejections: NotRequired[list[ProviderRejection]]
    device_options: NotRequired[list[DeviceOption]]
    victims: NotRequired[list[str]]
    kind: Literal['application', 'task', 'claim', 'allocation']
    id: str
    name: NotRequired[str]
    attempt: NotRequired[int]
    deployment_id: NotRequired[str]
    decided_at: str
    provider_ids: list[str]
    quote: NotRequired[float]
    devices: NotRequired[list[DeviceGrant]]


@final
class PoolMachine(TypedDict):
    name: str
    size: str
    type: MachineType
    price: float
    state: NotRequired[Literal['starting', 'ready', 'draining', 'stopping']]
    changed_at: str
    requested_at: NotRequired[str | None]
    instance_id: NotRequired[str]
    address: NotRequired[str]
    idle_since: NotRequired[str | None]
    has_volumes: NotRequired[bool]
    message: NotRequired[str]


@final
class PoolMember(TypedDict):
    provider_id: str
    node: str
    status: Literal['active', 'unreachable', 'draining']
    is_counted: bool
    total_resources: Resources
    free_resources: Resources


@final
class PoolStatus(TypedDict):
    name: str
    description: NotRequired[str]
    nodes: NotRequired[list[PoolNode]]
    providers: NotRequired[list[str]]
    cloud: NotRequired[CloudSettings | None]
    machine_type: NotRequired[MachineType | None]
    machines: NotRequired[list[PoolMachine]]
    problem: NotRequired[CloudProblem | None]
    kept_instances: NotRequired[list[str]]
    actor: str
    updated_at: str
    members: list[PoolMember]
    missing: list[str]
    total_resources: Resources
    free_resources: Resources
    monthly_cost: str


@final
class Port(TypedDict):
    port: int
    protocol: NotRequired[Literal['http', 'grpc', 'websocket', 'tcp', 'udp']]
    publish: NotRequired[Literal['no', 'auto', 'prefer', 'exact']]
    host_port: NotRequired[int | None]
    host_ip: NotRequired[str | None]
    backends: NotRequired[PortBackends | None]


@final
class ProviderAdded(TypedDict):
    id: str
    health: ProviderHealth


@final
class ProviderAssignment(TypedDict):
    component: str
    provider_id: str
    replica_providers: NotRequired[list[str]]
    scores: NotRequired[list[ProviderScore]]
    rejections: NotRequired[list[ProviderRejection]]
    reason: NotRequired[str]
    quote: NotRequired[float]


@final
class ProviderInfo(TypedDict):
    id: str
    name: str
    type: Literal['docker', 'kubernetes', 'process', 'qemu', 'vm', 'peer', 'memory']
    origin: NotRequired[Literal['internal', 'external', 'discovered']]
    host: NotRequired[str]
    public_host: NotRequired[str]
    port: NotRequired[int]
    home: NotRequired[str]
    machine: NotRequired[str]
    node_id: NotRequired[str]
    remote_id: NotRequired[str]
    region: NotRequired[str]
    datacenter: NotRequired[str]
    attributes: NotRequired[ProviderAttributes]
    trusted_with_secrets: NotRequired[bool]
    peer_limit: NotRequired[Resources | None]
    peer_device_limits: NotRequired[dict[str, int]]
    is_cordoned_by_owner: NotRequired[bool]
    is_revoked: NotRequired[bool]
    supported_models: NotRequired[list[str]]
    architecture: NotRequired[str]
    labels: NotRequired[dict[str, str]]
    capabilities: NotRequired[ProviderCapabilities]


@final
class ProviderUsage(TypedDict):
    provider_id: str
    measured_at: NotRequired[str | None]
    machine: NotRequired[Usage]
    applications: NotRequired[Usage]


@final
class PruneReport(TypedDict):
    node: str
    items: NotRequired[list[PrunedItem]]
    omitted: NotRequired[int]
    busy_apps: NotRequired[list[str]]
    problems: NotRequired[list[PruneProblem]]


@final
class PruneResult(TypedDict):
    dry_run: bool
    nodes: list[PruneReport]


@final
class QueueEntry(TypedDict):
    id: str
    kind: Literal['task', 'claim', 'allocation']
    name: NotRequired[str]
    priority: int
    resources: Resources


@final
class QuotaList(TypedDict):
    quotas: list[QuotaStatus]


@final
class ReceiverList(TypedDict):
    receivers: list[ReceiverView]


@final
class Recurrence(TypedDict):
    enabled: NotRequired[bool]
    every_hours: NotRequired[int]
    at: NotRequired[str]
    retention: NotRequired[Retention]


@final
class RegistryList(TypedDict):
    registries: list[RegistryLogin]


@final
class ResourceAccepted(TypedDict):
    id: str
    project: str
    type: str
    kind: Literal['template', 'external', 'capacity', 'plugin']
    config: dict[str, bool | int | float | str]
    status: Literal[
        'pending', 'deploying', 'restoring', 'ready', 'degraded', 'unhealthy', 'failed', 'stopped', 'deleting'
    ]
    message: str
    url: str
    provider_id: str
    allocation_id: str
    bound_apps: list[str]
    is_configured: bool
    model: str
    preparation: ModelPreparation | None
    replication: ReplicationReport | None
    created_by: str
    created_at: str
    run: RunAccepted | None


@final
class ResourceAllocation(TypedDict):
    allocation_id: str
    project: str
    request_id: str
    requester_id: str
    created_by: str
    name: str | None
    task_type: str
    priority: int
    status: Literal['pending', 'active', 'released', 'expired', 'timed_out']
    message: str
    error: TaskError | None
    node_id: str
    node_name: str
    provider_id: str
    allocated_resources: AllocatedResources
    placement: PlacementConstraints
    model: AllocatedModel | None
    model_message: str
    members: list[str]
    timeout_secs: float
    duration_secs: float
    created_at: str
    granted_at: str | None
    expires_at: str | None
    ended_at: str | None


@final
class ResourceBinding(TypedDict):
    resource: NotRequired[str]
    model: NotRequired[str | None]
    components: NotRequired[list[str]]
    prefix: NotRequired[str]
    replaces: NotRequired[str | None]
    copy_data: NotRequired[bool | None]
    path: NotRequired[str | None]
    read_only: NotRequired[bool]
    app: str
    phase: NotRequired[Literal['copying', 'bound', 'unbinding']]
    env: NotRequired[list[EnvVar]]
    password_secret: NotRequired[str | None]
    port: NotRequired[int | None]
    access_port: NotRequired[int | None]
    read_port: NotRequired[int | None]
    read_access_port: NotRequired[int | None]
    mount: NotRequired[SharedMount | None]
    is_exclusive: NotRequired[bool]
    created_at: str
    created_by: str


@final
class ResourceRequest(TypedDict):
    request_id: NotRequired[str | None]
    requester_id: NotRequired[str | None]
    name: NotRequired[str | None]
    required_resources: NotRequired[ResourceRequirements]
    task_type: NotRequired[str]
    priority: NotRequired[int | Literal['low', 'normal', 'high', 'critical', 'Low', 'Normal', 'High', 'Critical']]
    preemptible: NotRequired[bool]
    timeout_secs: NotRequired[float]
    duration_secs: NotRequired[float]
    placement: NotRequired[PlacementConstraints]


@final
class ResourceTypeView(TypedDict):
    name: str
    kind: Literal['template', 'external', 'capacity', 'plugin']
    description: str
    settings: dict[str, Setting]
    variables: list[str]
    has_data: bool
    is_mounted: bool
    can_rotate: bool
    is_engine: bool


@final
class Restore(TypedDict):
    id: str
    backup_id: str
    app: str
    verify_only: NotRequired[bool]
    starts_app: NotRequired[bool]
    safety_backup: NotRequired[str | None]
    allow_damaged: NotRequired[bool]
    status: NotRequired[Literal['running', 'succeeded', 'failed']]
    step: NotRequired[Literal['deploying', 'verifying', 'saving', 'replacing', 'starting', 'reverting']]
    checks: NotRequired[list[RestoreCheck]]
    previous_backup_id: NotRequired[str | None]
    notes: NotRequired[list[str]]
    epoch: NotRequired[int]
    incomplete_volumes: NotRequired[list[VolumeLocation]]
    replaced_volumes: NotRequired[list[VolumeLocation]]
    scratch_providers: NotRequired[list[str]]
    failure: NotRequired[DeploymentFailure | None]
    actor: str
    run_id: str
    created_at: str
    finished_at: NotRequired[str | None]


@final
class RestoreList(TypedDict):
    restores: list[Restore]


@final
class RoleList(TypedDict):
    roles: list[RoleView]
    member_actions: list[
        Literal[
            'account.manage',
            'account.read',
            'alert.manage',
            'alert.read',
            'alert.silence',
            'analysis.run',
            'app.add_capabilities',
            'app.adopt',
            'app.configure',
            'app.create',
            'app.delete',
            'app.deploy',
            'app.discard',
            'app.exec',
            'app.move',
            'app.operate',
            'app.read',
            'audit.read',
            'audit.verify',
            'backup.create',
            'backup.manage',
            'backup.manage_targets',
            'backup.read',
            'backup.restore',
            'binding.manage',
            'binding.read',
            'code.read',
            'code.write',
            'cost.read',
            'credential.manage',
            'docs.read',
            'firewall.read',
            'firewall.write',
            'group.manage',
            'group.read',
            'lease.manage',
            'lease.read',
            'logs.read',
            'model.call',
            'model.manage',
            'network.invite',
            'network.manage',
            'network.read',
            'node.add_wildcard_domains',
            'node.attach_resources',
            'node.back_up',
            'node.impersonate',
            'node.manage_secrets',
            'node.notify_private',
            'node.prune',
            'node.read',
            'node.read_files',
            'node.read_logs',
            'node.store_backups',
            'peer.manage',
            'peer.read',
            'placement.simulate',
            'project.configure',
            'project.manage',
            'project.read',
            'provider.manage',
            'provider.read',
            'quota.manage',
            'quota.read',
            'registry.manage',
            'registry.read',
            'resource.bind',
            'resource.configure',
            'resource.create',
            'resource.delete',
            'resource.read',
            'resource.rotate',
            'role.read',
            'run.read',
            'run.replay',
            'secret.list',
            'secret.write',
            'service.call',
            'service.expose',
            'service.read',
            'service.register',
            'service.register_private',
            'service.renew',
            'service_config.read',
            'service_config.write',
            'signing_key.rotate',
            'task.exec',
            'task.manage',
            'task.read',
            'task.run',
            'task.run_process',
            'temporal.access',
            'traffic.read',
            'traffic.write',
            'user.manage',
            'user.read',
            'volume.delete',
            'volume.read',
        ]
    ]
    permissions: list[PermissionView]


@final
class RolloutComponentView(TypedDict):
    name: str
    settings: RolloutStrategy
    weight: int
    preview_host: str
    preview_url: str | None
    stable: RevisionResponses
    candidate: RevisionResponses
    verdict: Literal['pass', 'fail', 'inconclusive']
    detail: str


@final
class RolloutView(TypedDict):
    id: str
    app: str
    project: str
    revision: int
    stable_revision: int
    status: Literal[
        'starting',
        'progressing',
        'awaiting-approval',
        'switched',
        'promoting',
        'rolling-back',
        'promoted',
        'rolled-back',
        'superseded',
    ]
    is_open: bool
    step: int
    step_count: int
    reason: str
    problem: str
    actor: str
    components: list[RolloutComponentView]
    started_at: str
    finished_at: str | None


@final
class RouteList(TypedDict):
    routes: list[RouteView]


@final
class ScalingPolicy(TypedDict):
    min_replicas: NotRequired[int]
    max_replicas: int
    cpu_percent: NotRequired[float | None]
    memory_percent: NotRequired[float | None]
    requests_per_s: NotRequired[float | None]
    scale_up_window_s: NotRequired[int]
    scale_down_window_s: NotRequired[int]
    schedules: NotRequired[list[ScalingSchedule]]
    predictive: NotRequired[bool]


@final
class ServiceEntry(TypedDict):
    name: str
    project: str
    kind: Literal['component', 'resource', 'external']
    type: str
    status: Literal['healthy', 'degraded', 'unhealthy', 'unknown', 'stopped', 'expired']
    source: NotRequired[str]
    endpoints: NotRequired[list[ServiceEndpoint]]
    dependencies: NotRequired[list[str]]
    unmet_dependencies: NotRequired[list[str]]
    call_problem: NotRequired[str]
    is_exposed: NotRequired[bool]
    direct_url: NotRequired[str | None]
    config_version: NotRequired[int]
    spec: NotRequired[ServiceSpec | None]
    is_configured: NotRequired[bool]
    expires_at: NotRequired[str | None]


@final
class ServiceList(TypedDict):
    services: list[ServiceEntry]


@final
class SimulationResult(TypedDict):
    policy: Literal[
        'default',
        'first-fit',
        'bin-pack',
        'round-robin',
        'least-loaded',
        'weighted',
        'geographic',
        'random',
        'performance',
        'cost',
        'energy',
    ]
    lost_providers: NotRequired[list[str]]
    workloads: NotRequired[list[SimulatedWorkload]]
    lost_volumes: NotRequired[list[VolumeRecord]]
    notes: NotRequired[list[str]]


@final
class TaskAttempt(TypedDict):
    number: int
    provider_id: str
    instance: str
    quote: NotRequired[float]
    instance_id: NotRequired[str]
    assigned_at: str
    deployed_at: NotRequired[str | None]
    started_at: NotRequired[str | None]
    finished_at: NotRequired[str | None]
    outcome: NotRequired[Literal['succeeded', 'failed', 'timed_out', 'stopped', 'lost'] | None]
    exit_code: NotRequired[int | None]
    error: NotRequired[TaskError | None]
    outputs: NotRequired[TaskOutputs | None]
    is_retained: NotRequired[bool]
    was_given_up: NotRequired[bool]
    ports: NotRequired[list[PortBinding]]
    devices: NotRequired[list[DeviceGrant]]
    preemption: NotRequired[Preemption | None]
    failed_member: NotRequired[str | None]
    gang_providers: NotRequired[list[str]]
    volume: NotRequired[str]
    volume_note: NotRequired[str]
    volume_copies: NotRequired[dict[str, str]]
    gang_addresses: NotRequired[list[str]]


@final
class TaskContainerOptions(TypedDict):
    ulimits: NotRequired[dict[str, Ulimit]]
    tmpfs: NotRequired[dict[str, str]]
    sysctls: NotRequired[dict[str, str]]
    groups: NotRequired[list[str]]
    cap_drop: NotRequired[list[str]]
    extra_hosts: NotRequired[dict[str, str]]
    dns_search: NotRequired[list[str]]
    dns_options: NotRequired[list[str]]
    stop_signal: NotRequired[str | None]


@final
class TaskLog(TypedDict):
    lines: list[TaskLogLine]


@final
class TaskReservation(TypedDict):
    provider_id: str
    task_id: str
    name: str | None
    state: (
        Literal['blocked', 'queued', 'starting', 'running', 'skipped']
        | Literal['succeeded', 'failed', 'timed_out', 'stopped', 'lost']
    )
    resources: TaskResources


@final
class TaskSpec(TypedDict):
    name: NotRequired[str | None]
    type: NotRequired[Literal['container', 'process', 'vm']]
    image: NotRequired[str]
    source: NotRequired[TaskSource | None]
    command: NotRequired[list[str]]
    entrypoint: NotRequired[list[str] | None]
    env: NotRequired[dict[str, str]]
    secrets: NotRequired[dict[str, str]]
    models: NotRequired[list[str]]
    working_dir: NotRequired[str | None]
    user: NotRequired[str | None]
    shm_bytes: NotRequired[int]
    pids_limit: NotRequired[int]
    options: NotRequired[TaskContainerOptions]
    vm: NotRequired[VmOptions]
    ports: NotRequired[list[ForwardedPort]]
    volumes: NotRequired[list[TaskVolume]]
    resources: NotRequired[TaskResources]
    devices: NotRequired[DeviceNeeds]
    placement: NotRequired[PlacementConstraints]
    allocation: NotRequired[str | None]
    timeout_s: NotRequired[float | None]
    stop_grace_period_s: NotRequired[float]
    retries: NotRequired[int]
    failover: NotRequired[bool]
    checkpoint_target: NotRequired[str | None]
    checkpoint_interval_s: NotRequired[float | None]
    priority: NotRequired[int]
    preemptible: NotRequired[bool]
    cleanup: NotRequired[bool | None]
    count: NotRequired[int]
    gang: NotRequired[bool]
    depends_on: NotRequired[list[str]]
    inputs: NotRequired[list[TaskInput]]
    outputs: NotRequired[bool]


@final
class TaskSubmission(TypedDict):
    tasks: list[TaskSpec]


@final
class TaskTemplate(TypedDict):
    description: NotRequired[str]
    spec: TaskSpec
    parameters: NotRequired[dict[str, str | None]]
    name: str
    project: NotRequired[str]
    actor: str
    updated_at: str


@final
class TaskTemplateDefinition(TypedDict):
    description: NotRequired[str]
    spec: TaskSpec
    parameters: NotRequired[dict[str, str | None]]


@final
class TaskTemplateList(TypedDict):
    templates: list[TaskTemplate]


@final
class TaskUsage(TypedDict):
    id: str
    name: str | None
    type: Literal['container', 'process', 'vm']
    provider_id: str
    uptime_s: float
    resources: TaskResources
    usage: Usage


@final
class TaskUsageList(TypedDict):
    tasks: list[TaskUsage]


@final
class Topology(TypedDict):
    observer: str
    nodes: list[TopologyNode]
    links: list[TopologyLink]


@final
class UploadBody(TypedDict):
    files: NotRequired[list[UploadedFile]]
    texts: NotRequired[dict[str, str]]
    message: NotRequired[str]


@final
class UsageHistory(TypedDict):
    step_s: int
    times: list[int]
    series: list[UsageSeries]


@final
class VolumeList(TypedDict):
    volumes: list[VolumeView]


@final
class WaitExplanation(TypedDict):
    reason: str
    position: NotRequired[int | None]
    queue_length: NotRequired[int]
    ahead: NotRequired[list[QueueEntry]]
    rejections: NotRequired[list[ProviderRejection]]
    remedies: NotRequired[list[str]]


@final
class WorkloadList(TypedDict):
    workloads: list[Workload]
    tasks: list[TaskReservation]


@final
class RestoreResult(TypedDict):
    id: str
    previous_backup_id: NotRequired[str | None]
    notes: NotRequired[list[str]]
    failure: NotRequired[DeploymentFailure | None]


@final
class AllocationList(TypedDict):
    allocations: list[ResourceAllocation]
    next: NotRequired[str | None]


@final
class ApiTokenList(TypedDict):
    tokens: list[Credential]


@final
class AppExplanation(TypedDict):
    app: str
    placements: NotRequired[list[PlacementRecord]]
    failure: NotRequired[DeploymentFailure | None]


@final
class AppUsage(TypedDict):
    app: str
    total: Usage
    components: list[ComponentUsage]
    instances: list[InstanceUsage]


@final
class AppUsageList(TypedDict):
    apps: list[AppUsage]


@final
class AppliedBinding(TypedDict):
    binding: ResourceBinding
    components: NotRequired[list[str]]


@final
class AutoscalerView(TypedDict):
    app: str
    component: str
    policy: ScalingPolicy
    status: AutoscalerStatus


@final
class Backup(TypedDict):
    id: str
    app: str
    project: str
    resource: NotRequired[ResourceOrigin | None]
    target: str
    cause: NotRequired[Literal['manual', 'schedule', 'upgrade', 'restore', 'binding']]
    status: NotRequired[Literal['running', 'succeeded', 'partial', 'failed', 'corrupt', 'deleting']]
    parts: NotRequired[list[BackupPart]]
    planned_parts: NotRequired[int]
    fallbacks: NotRequired[list[str]]
    notes: NotRequired[list[str]]
    size_bytes: NotRequired[int]
    parent_id: NotRequired[str | None]
    manifest: NotRequired[str]
    is_imported: NotRequired[bool]
    node: NotRequired[str]
    repository_id: NotRequired[str]
    failure: NotRequired[DeploymentFailure | None]
    actor: str
    run_id: str
    created_at: str
    finished_at: NotRequired[str | None]
    checked_at: NotRequired[str | None]
    verified_at: NotRequired[str | None]


@final
class BackupList(TypedDict):
    backups: list[Backup]


@final
class BackupScheduleList(TypedDict):
    schedules: list[BackupScheduleView]
    node_schedules: list[NodeScheduleView]


@final
class BackupTarget(TypedDict):
    name: str
    project: str
    kind: Literal['directory', 's3']
    location: str
    region: NotRequired[str]
    access_key_secret: NotRequired[str]
    secret_key_secret: NotRequired[str]
    allows_private: NotRequired[bool]
    repository_id: NotRequired[str]
    node_schedule: NotRequired[NodeSchedule | None]


@final
class BackupTargetList(TypedDict):
    targets: list[BackupTarget]


@final
class BuildRequest(TypedDict):
    app: str
    component: str
    tree: str
    subdir: NotRequired[str]
    build: BuildSpec
    image: str
    architectures: NotRequired[list[str]]
    project: NotRequired[str]
    cache_scope: NotRequired[str]
    pull: NotRequired[bool]
    no_cache: NotRequired[bool]
    secret_values: NotRequired[dict[str, str]]


@final
class Capacity(TypedDict):
    total: Resources
    used: Resources
    available: Resources
    requested: NotRequired[Resources | None]
    machines: NotRequired[list[MachineCapacity]]
    unknown: NotRequired[list[Literal['cpu_millis', 'memory_bytes', 'storage_bytes', 'gpu_millis']]]
    devices: NotRequired[list[Device]]
    counts_memory_limits: NotRequired[bool]


@final
class ClaimSpec(TypedDict):
    ports: NotRequired[list[ClaimPort]]
    ttl_s: NotRequired[float | None]
    idle_timeout_s: NotRequired[float | None]
    container: TaskSpec


@final
class ClaimSubmission(TypedDict):
    spec: ClaimSpec


@final
class CompatAnalysis(TypedDict):
    components: list[CompatAnalyzedComponent]
    dag: CompatDag


@final
class CompatAppDetails(TypedDict):
    id: str
    name: str
    git_url: str
    local_path: str
    status: Literal['idle', 'running', 'stopped', 'error', 'deploying']
    components: dict[str, CompatComponentSummary]
    dag: CompatDagWithComponents
    metrics: CompatMetrics


@final
class Component(TypedDict):
    name: str
    kind: Literal['web', 'api', 'worker', 'database', 'cache', 'queue', 'job', 'static']
    language: NotRequired[str | None]
    framework: NotRequired[str | None]
    root: NotRequired[str]
    image: NotRequired[str | None]
    image_pin: NotRequired[ImagePin | None]
    pull_policy: NotRequired[Literal['missing', 'always']]
    build: NotRequired[BuildSpec | None]
    entrypoint: NotRequired[list[str] | None]
    command: NotRequired[list[str] | None]
    start_command: NotRequired[str | None]
    release: NotRequired[ReleasePhase]
    ports: NotRequired[list[Port]]
    env: NotRequired[list[EnvVar]]
    health: NotRequired[HealthCheck | None]
    limits: NotRequired[CircuitBreakerLimits | None]
    ejection: NotRequired[OutlierDetection | None]
    session_affinity: NotRequired[Literal['cookie', 'client-ip'] | None]
    keep_alive: NotRequired[bool]
    resources: NotRequired[Resources]
    memory_burst: NotRequired[bool]
    volumes: NotRequired[list[Volume]]
    image_volumes: NotRequired[ImageVolumes]
    replicas: NotRequired[int]
    singleton: NotRequired[bool]
    quorum: NotRequired[QuorumMember | None]
    placement: NotRequired[PlacementConstraints | None]
    rollout: NotRequired[RolloutStrategy | None]
    user: NotRequired[str | None]
    capabilities: NotRequired[list[str]]
    working_dir: NotRequired[str | None]
    aliases: NotRequired[list[str]]
    files: NotRequired[list[ContainerFile]]
    container: NotRequired[ContainerOptions]
    schedules: NotRequired[list[JobSchedule]]
    rewrites: NotRequired[list[SourceRewrite]]
    rewrite_source: NotRequired[bool]
    smoke_test: NotRequired[bool]


@final
class ComponentView(TypedDict):
    name: str
    kind: Literal['web', 'api', 'worker', 'database', 'cache', 'queue', 'job', 'static']
    language: NotRequired[str | None]
    framework: NotRequired[str | None]
    state: Literal['idle', 'changing', 'running', 'degraded', 'completed', 'stopped', 'failed']
    phase: NotRequired[str]
    detail: NotRequired[str]
    replicas: int
    provider_id: NotRequired[str]
    image: NotRequired[str]
    resources: Resources
    addresses: NotRequired[list[str]]
    on_all_interfaces: NotRequired[list[str]]
    instances: NotRequired[list[Instance]]
    traffic: NotRequired[RecentTraffic | None]
    storage_bytes: NotRequired[int | None]


@final
class Deployment(TypedDict):
    id: str
    app: str
    number: int
    epoch: int
    cause: Literal[
        'deploy',
        'heal',
        'scale',
        'autoscale',
        'migrate',
        'rollback',
        'retry',
        'recover',
        'stop',
        'start',
        'restart',
        'delete',
        'configure',
        'rollout',
    ]
    actor: NotRequired[str]
    workflow_id: str
    run_id: str
    node: NotRequired[str]
    status: NotRequired[Literal['running', 'succeeded', 'failed', 'rolled-back', 'cancelled']]
    revision: NotRequired[int]
    previous_revision: NotRequired[int]
    progress: NotRequired[DeploymentProgress | None]
    failure: NotRequired[DeploymentFailure | None]
    started_at: str
    finished_at: NotRequired[str | None]
    trace: NotRequired[str]


@final
class DeploymentList(TypedDict):
    deployments: list[Deployment]


@final
class DetectedComponent(TypedDict):
    id: str
    name: str
    type: Literal['web', 'api', 'worker', 'database', 'cache', 'queue', 'job', 'static']
    language: str | None
    framework: str | None
    requirements: DetectedResourceRequirements
    root: str
    image: NotRequired[str | None]
    pull_policy: NotRequired[Literal['missing', 'always']]
    build: NotRequired[BuildSpec | None]
    entrypoint: NotRequired[list[str] | None]
    command: NotRequired[list[str] | None]
    start_command: NotRequired[str | None]
    release: NotRequired[ReleasePhase]
    ports: list[Port]
    env: list[EnvVar]
    health: NotRequired[HealthCheck | None]
    limits: NotRequired[CircuitBreakerLimits | None]
    ejection: NotRequired[OutlierDetection | None]
    session_affinity: NotRequired[Literal['cookie', 'client-ip'] | None]
    keep_alive: NotRequired[bool]
    memory_burst: NotRequired[bool]
    volumes: list[Volume]
    replicas: NotRequired[int]
    singleton: NotRequired[bool]
    schedules: NotRequired[list[JobSchedule]]
    placement: NotRequired[PlacementConstraints | None]
    rollout: NotRequired[RolloutStrategy | None]
    user: NotRequired[str | None]
    capabilities: NotRequired[list[str]]
    working_dir: NotRequired[str | None]
    aliases: NotRequired[list[str]]
    files: NotRequired[list[ContainerFile]]
    container: NotRequired[ContainerOptions]
    rewrites: NotRequired[list[SourceRewrite]]
    rewrite_source: NotRequired[bool]
    smoke_test: NotRequired[bool]


@final
class Draft(TypedDict):
    source: SourceSnapshot
    components: list[Component]
    edges: list[Edge]
    detected_edges: list[Edge]
    removed: list[str]
    evidence: list[Evidence]
    warnings: list[AnalysisWarning]
    overrides: AppOverrides
    missing: list[UnsetVariable]
    problems: list[DeploymentFailure]


@final
class EnvironmentList(TypedDict):
    base: str
    environments: list[EnvironmentView]


@final
class HostUsage(TypedDict):
    measured_at: str
    over_s: float
    cpu: NotRequired[CpuUsage | None]
    memory: NotRequired[MemoryUsage | None]
    disk: NotRequired[HostDisk | None]
    network: NotRequired[NetworkUsage | None]


@final
class LeaseList(TypedDict):
    leases: list[PeerLeaseStatus]


@final
class ManagedResourceList(TypedDict):
    resources: list[ManagedResourceView]


@final
class Operation(TypedDict):
    id: str
    kind: Literal['build', 'pull', 'serve', 'deploy', 'ready', 'exec', 'commit', 'step-down', 'remove', 'release']
    component: NotRequired[str]
    provider_id: NotRequired[str]
    queue: NotRequired[str]
    instance: NotRequired[str]
    spec: NotRequired[InstanceSpec | None]
    build: NotRequired[BuildRequest | None]
    image: NotRequired[str]
    image_pin: NotRequired[ImagePin | None]
    command: NotRequired[list[str]]
    until: NotRequired[Literal['started', 'healthy', 'completed']]
    serves: NotRequired[list[ServedPort]]
    admits: NotRequired[list[str]]
    supersedes: NotRequired[list[str]]
    network_size: NotRequired[int]
    hold: NotRequired[bool]
    is_skipped: NotRequired[bool]
    release_steps: NotRequired[list[ReleaseStep]]
    failure_hint: NotRequired[str]
    volumes: NotRequired[list[str]]
    port_discovery: NotRequired[Literal['brief', 'full'] | None]
    files: NotRequired[FileHandling | None]
    after: NotRequired[list[str]]
    reason: NotRequired[str]


@final
class Placement(TypedDict):
    assignments: NotRequired[list[ProviderAssignment]]
    policy: NotRequired[str]
    borrowed: NotRequired[list[str]]


@final
class PlacementList(TypedDict):
    placements: list[PlacementRecord]


@final
class Plan(TypedDict):
    app: str
    revision: int
    commit: NotRequired[str]
    previous_revision: NotRequired[int]
    cause: Literal[
        'deploy',
        'heal',
        'scale',
        'autoscale',
        'migrate',
        'rollback',
        'retry',
        'recover',
        'stop',
        'start',
        'restart',
        'delete',
        'configure',
        'rollout',
    ]
    operations: NotRequired[list[Operation]]
    kept: NotRequired[list[KeptInstance]]
    settings: NotRequired[list[SettingChange]]
    declared: NotRequired[dict[str, str] | None]
    smoke_tests: NotRequired[list[str]]
    placement: NotRequired[Placement]
    entry_providers: NotRequired[dict[str, str]]
    ingress_providers: NotRequired[list[str]]
    image_pins: NotRequired[dict[str, ImagePin]]
    notes: NotRequired[list[str]]
    warnings: NotRequired[list[AnalysisWarning]]
    irreversible_effects: NotRequired[list[IrreversibleEffect]]
    batches: NotRequired[list[list[str]]]


@final
class PoolList(TypedDict):
    pools: list[PoolStatus]


@final
class ProviderState(TypedDict):
    info: ProviderInfo
    status: Literal['active', 'unreachable', 'draining']
    capacity: Capacity
    limits: NotRequired[ProviderLimits]
    reserved: NotRequired[Resources]
    granted: NotRequired[list[DeviceGrant]]
    managed_usage: NotRequired[Resources]
    peer_usage: NotRequired[Resources]
    health: ProviderHealth
    seen_at: str
    is_advertised: NotRequired[bool]
    is_cordoned: NotRequired[bool]
    pools: NotRequired[list[str]]
    groups: NotRequired[list[str]]


@final
class ResourceTypeList(TypedDict):
    types: list[ResourceTypeView]


@final
class RevisionView(TypedDict):
    app: str
    number: int
    commit: str
    tree: str
    subdir: NotRequired[str]
    components: list[Component]
    edges: NotRequired[list[Edge]]
    images: NotRequired[dict[str, str]]
    settings: NotRequired[AppOverrides]
    skipped_components: NotRequired[dict[str, str]]
    secret_versions: NotRequired[dict[str, dict[str, str]]]
    bindings: NotRequired[list[AppliedBinding]]
    copy_of: NotRequired[int | None]
    promotion: NotRequired[Promotion | None]
    kept_keys: NotRequired[dict[str, list[str]]]
    high_availability: NotRequired[bool]
    witnesses: NotRequired[list[Witness]]
    created_at: str
    runs: bool
    has_run: bool


@final
class RolloutList(TypedDict):
    rollouts: list[RolloutView]


@final
class Scenario(TypedDict):
    lose: NotRequired[list[str]]
    add: NotRequired[list[SimulatedProvider]]
    tasks: NotRequired[list[TaskSpec]]
    policy: NotRequired[
        Literal[
            'default',
            'first-fit',
            'bin-pack',
            'round-robin',
            'least-loaded',
            'weighted',
            'geographic',
            'random',
            'performance',
            'cost',
            'energy',
        ]
        | None
    ]


@final
class Task(TypedDict):
    id: str
    kind: NotRequired[Literal['task', 'claim', 'allocation']]
    project: NotRequired[str]
    claim: NotRequired[ClaimState | None]
    job: NotRequired[JobRun | None]
    spec: TaskSpec
    build: NotRequired[TaskBuild | None]
    terms: NotRequired[AllocationTerms | None]
    dependencies: NotRequired[list[str]]
    inputs: NotRequired[list[ResolvedInput]]
    own_volume: NotRequired[OwnVolume | None]
    index: NotRequired[int]
    array_id: NotRequired[str]
    gang: NotRequired[list[str]]
    victims: NotRequired[list[str]]
    fingerprint: NotRequired[str]
    actor: str
    state: (
        Literal['blocked', 'queued', 'starting', 'running', 'skipped']
        | Literal['succeeded', 'failed', 'timed_out', 'stopped', 'lost']
    )
    message: NotRequired[str]
    error: NotRequired[TaskError | None]
    exit_code: NotRequired[int | None]
    is_stop_requested: NotRequired[bool]
    attempts: NotRequired[list[TaskAttempt]]
    created_at: str
    finished_at: NotRequired[str | None]


@final
class TaskExplanation(TypedDict):
    id: str
    kind: Literal['task', 'claim', 'allocation']
    name: NotRequired[str]
    state: (
        Literal['blocked', 'queued', 'starting', 'running', 'skipped']
        | Literal['succeeded', 'failed', 'timed_out', 'stopped', 'lost']
    )
    placements: NotRequired[list[PlacementRecord]]
    waiting: NotRequired[WaitExplanation | None]


@final
class TaskList(TypedDict):
    tasks: list[Task]


@final
class TaskPage(TypedDict):
    tasks: list[Task]
    counts: dict[str, int]
    next: NotRequired[str | None]


@final
class TaskQueue(TypedDict):
    tasks: list[Task]
    active: int
    max_concurrent: int


@final
class RunEnd(TypedDict):
    progress: DeploymentProgress
    result: NotRequired[
        ImportAppResult
        | AnalyzeResult
        | Placement
        | Plan
        | ChangeResult
        | AdoptResult
        | BackupResult
        | RestoreResult
        | ResourceResult
        | BindingResult
        | RotationResult
        | None
    ]


@final
class AnalysisDocument(TypedDict):
    tree: str
    version: Literal[1]
    components: list[DetectedComponent]
    dag: DetectedDag
    evidence: list[Evidence]
    warnings: list[AnalysisWarning]


@final
class AppView(TypedDict):
    name: str
    project: str
    controller: NotRequired[str]
    title: NotRequired[str]
    description: NotRequired[str]
    type: NotRequired[Literal['web', 'api', 'worker', 'database'] | None]
    git: GitSource
    status: Literal[
        'idle',
        'importing',
        'deploying',
        'running',
        'degraded',
        'stopping',
        'stopped',
        'failed',
        'deleting',
        'unknown',
    ]
    commit: NotRequired[str | None]
    revision: NotRequired[int]
    components: NotRequired[list[ComponentView]]
    edges: NotRequired[list[Edge]]
    addresses: NotRequired[dict[str, str]]
    deployment: NotRequired[Deployment | None]
    last_deployed_at: NotRequired[str | None]
    problems: NotRequired[list[Problem]]
    single_points_of_failure: NotRequired[list[Problem]]
    warnings: NotRequired[list[AnalysisWarning]]
    traffic: NotRequired[AppTraffic | None]
    replication: NotRequired[ReplicationReport | None]
    is_node_overloaded: NotRequired[bool]
    created_at: str
    updated_at: str


@final
class AutoscalerList(TypedDict):
    autoscalers: list[AutoscalerView]


@final
class Claim(TypedDict):
    id: str
    project: NotRequired[str]
    actor: str
    spec: ClaimSpec
    status: ClaimStatus
    attempts: NotRequired[list[TaskAttempt]]
    own_volume: NotRequired[OwnVolume | None]
    created_at: str
    expires_at: NotRequired[str | None]
    finished_at: NotRequired[str | None]


@final
class ClaimList(TypedDict):
    claims: list[Claim]


@final
class ComponentList(TypedDict):
    components: list[ComponentView]


@final
class JobView(TypedDict):
    name: str
    cron: NotRequired[str]
    timezone: NotRequired[str]
    command: NotRequired[list[str]]
    overlap: NotRequired[Literal['skip', 'queue', 'replace', 'allow']]
    timeout_s: NotRequired[float]
    app: str
    project: str
    component: str
    status: Literal['active', 'paused', 'stopped']
    next_due_at: str | None
    problem: str
    last_run: Task | None


@final
class ProviderList(TypedDict):
    providers: list[ProviderState]
    registrations: list[ProviderRegistration]
    discovered: list[DiscoveredProvider]


@final
class RevisionList(TypedDict):
    revisions: list[RevisionView]


@final
class AppList(TypedDict):
    apps: list[AppView]
    total: int
    counts: dict[
        Literal[
            'idle',
            'importing',
            'deploying',
            'running',
            'degraded',
            'stopping',
            'stopped',
            'failed',
            'deleting',
            'unknown',
        ],
        int,
    ]


@final
class JobList(TypedDict):
    jobs: list[JobView]
