"""The list of all workflow types that workers register."""

from workflows.adopt_app import AdoptApp
from workflows.analyze_app import AnalyzeApp
from workflows.backup_app import BackupApp
from workflows.backup_node import BackupNode
from workflows.bind_resource import BindResource
from workflows.certificate_watch import CertificateWatch
from workflows.change_password import ChangePassword
from workflows.cloud_machine import CloudMachine
from workflows.collect_outputs import CollectOutputs
from workflows.copy_data import CopyData
from workflows.delete_app import DeleteApp
from workflows.delete_resource import DeleteResource
from workflows.deploy_app import DeployApp
from workflows.deploy_resource import DeployResource
from workflows.drain_provider import DrainProvider
from workflows.gossip import Gossip
from workflows.gpu_claim import GpuClaim
from workflows.health_watch import HealthWatch
from workflows.import_app import ImportApp
from workflows.lease import Lease
from workflows.move_components import MoveComponents
from workflows.open_backup_target import OpenBackupTarget
from workflows.plan_change import PlanChange
from workflows.provider_watch import ProviderWatch
from workflows.prune import Prune
from workflows.reconcile import Reconcile
from workflows.restore_backup import RestoreBackup
from workflows.rollout import Rollout
from workflows.rotate_credentials import RotateCredentials
from workflows.run_task import RunTask
from workflows.scheduled_backup import ScheduledBackup
from workflows.scheduled_job import ScheduledJob
from workflows.select_providers import SelectProviders
from workflows.serve_model import ServeModel
from workflows.stop_app import StopApp
from workflows.swarm_group import SwarmGroup
from workflows.transfer_files import TransferFiles
from workflows.unbind_resource import UnbindResource
from workflows.upgrade_resource import UpgradeResource

WORKFLOWS = (
    ImportApp,
    AnalyzeApp,
    PlanChange,
    SelectProviders,
    DeployApp,
    StopApp,
    DeleteApp,
    MoveComponents,
    DrainProvider,
    TransferFiles,
    ServeModel,
    DeployResource,
    UpgradeResource,
    DeleteResource,
    AdoptApp,
    BindResource,
    UnbindResource,
    CopyData,
    RotateCredentials,
    ChangePassword,
    BackupApp,
    RestoreBackup,
    ScheduledBackup,
    BackupNode,
    OpenBackupTarget,
    Rollout,
    HealthWatch,
    ProviderWatch,
    CertificateWatch,
    Reconcile,
    Prune,
    Gossip,
    Lease,
    CloudMachine,
    SwarmGroup,
    RunTask,
    CollectOutputs,
    GpuClaim,
    ScheduledJob,
)
