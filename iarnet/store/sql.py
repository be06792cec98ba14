"""The SQLAlchemy implementation of the store."""

from collections.abc import AsyncGenerator

from iarnet.models.change_notice import ChangeBatch
from iarnet.store.access_changes import AccessDatabase
from iarnet.store.alert_receivers import SqlReceiverRepository
from iarnet.store.alerts import SqlAlertRepository
from iarnet.store.app_details import SqlAppDetailsRepository
from iarnet.store.app_logs import SqlAppLogRepository
from iarnet.store.apps import SqlAppRepository
from iarnet.store.audit import SqlAuditRepository
from iarnet.store.autoscalers import SqlAutoscalerRepository
from iarnet.store.availability import SqlAvailabilityRepository
from iarnet.store.backup_policies import SqlBackupPolicyRepository
from iarnet.store.backups import SqlBackupRepository
from iarnet.store.base import Clock
from iarnet.store.controls import SqlControlRepository
from iarnet.store.costs import SqlCostRepository
from iarnet.store.credentials import SqlCredentialRepository
from iarnet.store.database import Database
from iarnet.store.deployments import SqlDeploymentRepository
from iarnet.store.domains import SqlDomainRepository
from iarnet.store.environments import SqlEnvironmentRepository
from iarnet.store.events import SqlEventRepository
from iarnet.store.firewall import SqlFirewallRepository
from iarnet.store.groups import SqlGroupRepository
from iarnet.store.history import SqlHistoryRepository
from iarnet.store.idempotency_keys import SqlIdempotencyRepository
from iarnet.store.installation import SqlInstallationRepository
from iarnet.store.instances import SqlInstanceRepository
from iarnet.store.jobs import SqlJobRepository
from iarnet.store.ledger import SqlResourceLedger
from iarnet.store.managed_resources import SqlManagedResourceRepository
from iarnet.store.moves import SqlMoveRepository, SqlVolumeHelperRepository
from iarnet.store.peer_leases import SqlPeerLeaseRepository
from iarnet.store.peers import SqlPeerRepository
from iarnet.store.placements import SqlPlacementRepository
from iarnet.store.pools import SqlPoolRepository
from iarnet.store.processes import SqlProcessRepository
from iarnet.store.projects import SqlProjectRepository
from iarnet.store.providers import SqlProviderRepository
from iarnet.store.pushes import SqlPushRepository
from iarnet.store.quotas import SqlQuotaRepository
from iarnet.store.resource_bindings import SqlResourceBindingRepository
from iarnet.store.revisions import SqlRevisionRepository
from iarnet.store.role_bindings import SqlRoleBindingRepository
from iarnet.store.rollouts import SqlRolloutRepository
from iarnet.store.saved_files import SqlSavedFileRepository
from iarnet.store.scheduler import SqlSchedulerRepository
from iarnet.store.secret_usage import SqlSecretUsage
from iarnet.store.secrets import SqlSecretRepository
from iarnet.store.services import SqlServiceRepository
from iarnet.store.task_files import SqlTaskFileRepository
from iarnet.store.task_logs import SqlTaskLogRepository
from iarnet.store.task_templates import SqlTaskTemplateRepository
from iarnet.store.tasks import SqlTaskRepository
from iarnet.store.traffic import SqlTrafficRepository
from iarnet.store.uploads import SqlUploadRepository
from iarnet.store.usage import SqlUsageRepository
from iarnet.store.users import SqlUserRepository
from iarnet.store.volumes import SqlVolumeRepository


class SqlStore:
    """`Store` on a SQL database. It is bound to the event loop that first uses it."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self.access_changes = AccessDatabase(database)
        self.users = SqlUserRepository(self.access_changes, clock)
        self.credentials = SqlCredentialRepository(self.access_changes, clock)
        self.projects = SqlProjectRepository(self.access_changes, clock)
        self.role_bindings = SqlRoleBindingRepository(self.access_changes)
        self.apps = SqlAppRepository(database, clock)
        self.resources = SqlManagedResourceRepository(database)
        self.resource_bindings = SqlResourceBindingRepository(database)
        self.environments = SqlEnvironmentRepository(database, clock)
        self.app_details = SqlAppDetailsRepository(database)
        self.app_logs = SqlAppLogRepository(database, clock)
        self.availability = SqlAvailabilityRepository(database)
        self.alerts = SqlAlertRepository(database, clock)
        self.alert_receivers = SqlReceiverRepository(database, clock)
        self.audit = SqlAuditRepository(database)
        self.autoscalers = SqlAutoscalerRepository(database)
        self.backups = SqlBackupRepository(database, clock)
        self.jobs = SqlJobRepository(database, clock)
        self.backup_policies = SqlBackupPolicyRepository(database)
        self.deployments = SqlDeploymentRepository(database, clock)
        self.revisions = SqlRevisionRepository(database)
        self.pushes = SqlPushRepository(database)
        self.events = SqlEventRepository(database, clock)
        self.instances = SqlInstanceRepository(database, clock)
        self.usage = SqlUsageRepository(database)
        self.volumes = SqlVolumeRepository(database)
        self.saved_files = SqlSavedFileRepository(database)
        self.volume_helpers = SqlVolumeHelperRepository(database)
        self.moves = SqlMoveRepository(database)
        self.rollouts = SqlRolloutRepository(database, clock)
        self.providers = SqlProviderRepository(database, clock)
        self.pools = SqlPoolRepository(database, clock)
        self.scheduler = SqlSchedulerRepository(database)
        self.peers = SqlPeerRepository(database, clock)
        self.ledger = SqlResourceLedger(database, clock)
        self.quotas = SqlQuotaRepository(database, clock)
        self.task_templates = SqlTaskTemplateRepository(database)
        self.tasks = SqlTaskRepository(database, clock)
        self.placements = SqlPlacementRepository(database)
        self.task_logs = SqlTaskLogRepository(database)
        self.uploads = SqlUploadRepository(database, clock)
        self.task_files = SqlTaskFileRepository(database)
        self.history = SqlHistoryRepository(database)
        self.groups = SqlGroupRepository(database)
        self.peer_leases = SqlPeerLeaseRepository(database, clock)
        self.costs = SqlCostRepository(database, clock)
        self.controls = SqlControlRepository(database, clock)
        self.traffic = SqlTrafficRepository(database)
        self.firewall = SqlFirewallRepository(database)
        self.services = SqlServiceRepository(database)
        self.domains = SqlDomainRepository(database)
        self.idempotency_keys = SqlIdempotencyRepository(database, clock)
        self.installation = SqlInstallationRepository(database)
        self.processes = SqlProcessRepository(database, clock)
        self.secrets = SqlSecretRepository(database, clock)
        self.secret_usage = SqlSecretUsage(database)

    def watch_changes(self) -> AsyncGenerator[ChangeBatch, None]:
        """Watch what the database's triggers announce."""
        return self._database.watch_changes()

    async def aclose(self) -> None:
        """Close the underlying database."""
        await self._database.aclose()
