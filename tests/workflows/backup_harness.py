"""Backups and restores on in-memory providers, with the real workflows, volume agent, Git and restic."""

import json
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from temporalio.client import Client, WorkflowExecutionStatus
from temporalio.exceptions import ApplicationError

from activities.analysis import AnalysisActivities
from activities.backups import BackupActivities, PauseActivities, SnapshotActivities
from activities.instance_locks import InstanceLocks
from activities.manifests import ManifestActivities
from activities.node_selection import NodeSelectionActivities
from activities.options import SHARED_TASK_QUEUE
from activities.restores import RestoreActivities
from activities.sources import SourceActivities
from activities.startup.failure_logs import attach_failure_logs
from iarnet.analysis.engine import analyze
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.apps.prepare.revisions import RevisionResolver
from iarnet.apps.recreation.recreator import AppRecreator
from iarnet.data.backups.manifests import ManifestWriter
from iarnet.data.backups.restorer import Restorer
from iarnet.data.backups.scanner import TargetScanner
from iarnet.data.backups.snapshots import Snapshotter
from iarnet.data.backups.targets import BackupTargets
from iarnet.data.backups.writer import BackupWriter
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.replication_monitor import ReplicationMonitor
from iarnet.models.backup import BACKUP_WORKFLOW, RESTORE_WORKFLOW, Backup, BackupRequest, Restore, RestoreRequest
from iarnet.models.backup_target import LOCAL_TARGET, BackupTarget, OpenTargetRequest
from iarnet.models.source import GitSource
from iarnet.models.volume import build_volume_key
from iarnet.models.workflow_io import ChangeRequest
from iarnet.sources.git import GitSourceStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.firewall.controller import FirewallController
from tests.support.data.backups import require_restic
from tests.support.data.restic_repository import create_repository
from tests.support.node.repository import repository
from tests.support.stores import new_store
from tests.workflows.move_harness import APP, MoveHarness
from tests.workflows.release_harness import NODE, clock, wait_for_error
from workers.pools import ActivityGroups, merge_activities

KEY = "the-key-of-every-target"
POISON = "poison"
"""An instance exits at its health check if one of its volumes has a file with this name."""


def declare_component(kind: str = "worker", **fields: Any) -> dict[str, Any]:
    """Return a component of `iarnet.yaml` with a health check and the volume `data`."""
    health = {"type": "tcp", "port": 6000}
    defaults = {"image": "busybox:stable", "ports": ["6000/tcp"], "health": health, "volumes": {"data": "/data"}}
    return {"kind": kind, **defaults, **fields}


class BackupHarness(MoveHarness):
    """A node that deploys Git repositories, and backs them up.

    Each provider has one directory of volumes, so a second application needs the provider `far`.

    Attributes:
        started: The names of the instances that were started, in order.
    """

    def __init__(self, client: Client, store: SqlStore, directory: Path) -> None:
        super().__init__(client, store, directory)
        self.started: list[str] = []
        self.sources = GitSourceStore(directory / "objects", allow_file=True)
        self.targets = BackupTargets(
            store, self.secrets, directory=directory / "backups", work_dir=directory / "work", program="restic"
        )
        self._repositories = directory / "repositories"

    async def deploy_components(self, app: str = APP, /, **components: dict[str, Any]) -> None:
        """Deploy a new repository that declares these components."""
        await self.deploy_files(app, iarnet_DOT_yaml=json.dumps({"components": components}))

    async def deploy_files(self, app: str, /, **files: str) -> None:
        """Deploy a new repository with these files, which are named as for `repository`."""
        source = repository(self._repositories / app, **files)
        await self.store.apps.create(app, GitSource(url=source.url))
        await self.change("DeployApp", app=app)

    async def change(self, workflow: str, app: str = APP, **fields: Any) -> None:
        """Run `DeployApp`, `StopApp` or `DeleteApp`, which must succeed."""
        assert await self.run(workflow, ChangeRequest(app=app, **fields), f"change.{app}") is None

    async def add_target(self, name: str, location: Path) -> None:
        """Add a target, and record its backups. A missing repository is created."""
        target = BackupTarget(name=name, project="default", kind="directory", location=str(location))
        await self.store.backup_policies.add_target(target)
        await self.prepare_repository(name)
        await self.scan_target(name)

    async def prepare_repository(self, name: str) -> None:
        """Store the key of a target, and create its repository unless it exists."""
        target = await self.targets.get("default", name)
        await self.secrets.put(target.key_secret, KEY)
        location = Path(target.location)
        if not location.exists():
            create_repository(location, KEY)

    async def scan_target(self, name: str) -> None:
        """Record the backups that a target holds."""
        request = OpenTargetRequest(project="default", name=name)
        assert await self.run("OpenBackupTarget", request, request.workflow_id) is None

    async def back_up(self, **fields: Any) -> Backup:
        """Make a backup, which must succeed."""
        backup = await self.try_backup(**fields)
        assert backup.status == "succeeded", backup
        return backup

    async def try_backup(self, **fields: Any) -> Backup:
        """Start a backup, and return its record when it has ended."""
        error = await self.run(BACKUP_WORKFLOW, BackupRequest(app=APP, **fields), f"change.{APP}")
        backup = (await self.list_backups())[0]
        assert (error is None) == (backup.failure is None), error
        return backup

    async def restore(self, backup_id: str, app: str = APP, **fields: Any) -> Restore:
        """Restore or verify a backup, which must succeed."""
        restore = await self.try_restore(backup_id, app, **fields)
        assert restore.status == "succeeded", restore
        return restore

    async def try_restore(self, backup_id: str, app: str = APP, **fields: Any) -> Restore:
        """Start a restore, and return its record when it has ended."""
        request = RestoreRequest(app=app, backup_id=backup_id, **fields)
        error = await self.run(RESTORE_WORKFLOW, request, f"change.{app}")
        restores = await self.store.backups.list_restores(app=app)
        assert restores, error
        assert (error is None) == (restores[0].failure is None), error
        return restores[0]

    async def run(self, workflow: str, request: object, workflow_id: str) -> ApplicationError | None:
        """Run a workflow, and return its error."""
        handle = await self._client.start_workflow(workflow, request, id=workflow_id, task_queue=SHARED_TASK_QUEUE)
        error = await wait_for_error(handle)
        assert error is None or isinstance(error, ApplicationError), error
        return error

    async def list_backups(self) -> list[Backup]:
        """Return the application's backups, newest first."""
        return list(await self.store.backups.list_backups(app=APP))

    async def get_status(self, app: str = APP) -> str:
        """Return the status of an application."""
        return (await self.store.apps.get(app)).status

    def write_files(self, key: str = "files/data", /, **files: str) -> None:
        """Replace the content of a volume on `near`."""
        volume = self.near.get_path(key)
        shutil.rmtree(volume)
        volume.mkdir()
        for name, text in files.items():
            (volume / name).write_text(text)

    def read_files(self, key: str = "files/data") -> dict[str, str]:
        """Return the text of each file in a volume on `near`."""
        return {file.name: file.read_text() for file in self.near.get_path(key).iterdir()}

    def list_leftovers(self) -> list[str]:
        """Return the helpers, scratch instances and scratch volumes on `near`."""
        names = [*(instance.name for _, instance in self.near.snapshot()), *self.near.volumes]
        return [name for name in names if "helper" in name or "restore-" in name or "backup-" in name]

    async def end_running_watches(self, *apps: str) -> None:
        """Terminate the health watches, which a stop or a deletion may have ended already."""
        for app in apps:
            watch = self._client.get_workflow_handle(f"watch.{app}")
            if (await watch.describe()).status == WorkflowExecutionStatus.RUNNING:
                await watch.terminate()

    async def _step(self, operation: str, name: str) -> None:
        if operation in ("start", "restart"):
            self.started.append(name)
        if operation == "probe" and self._is_poisoned(name):
            self.near.exit_instance(name, exit_code=1)
        await super()._step(operation, name)

    def _is_poisoned(self, name: str) -> bool:
        specs = [spec for spec, _ in self.near.snapshot() if spec.name == name]
        keys = [build_volume_key(spec.component, volume) for spec in specs for volume in spec.volumes]
        return any((self.near.get_path(key) / POISON).exists() for key in keys)

    def _activities(self) -> ActivityGroups:
        """Add the activities of sources, backups and restores, as in `workers.wiring`."""
        store = self.store
        providers = self.providers
        catalog = ResourceCatalog()
        analyzer = BuiltInAnalyzer(self.sources, analyze)

        writer = BackupWriter(store, providers, self.helpers, self.targets, catalog, NODE, self.secrets)
        snapshotter = Snapshotter(
            store=store, providers=providers, helpers=self.helpers, writer=writer, catalog=catalog, owner=NODE
        )
        restorer = Restorer(
            store=store,
            secrets=self.secrets,
            providers=providers,
            images=self.builder,
            helpers=self.helpers,
            targets=self.targets,
            catalog=catalog,
            firewall=FirewallController(store, providers, self.gateways),
            replication=ReplicationMonitor(store, providers, catalog, clock),
            attach_logs=attach_failure_logs,
        )
        revisions = RevisionResolver(
            store,
            self.sources,
            self.secrets,
            self.builder.image_name_for,
            apply_overrides,
            clock,
            analyzer,
            providers,
        )
        recreator = AppRecreator(
            store=store,
            secrets=self.secrets,
            sources=self.sources,
            targets=self.targets,
            catalog=catalog,
            revisions=revisions,
            shared_directory=self._repositories,
            watch_certificate=_unexpected_certificate,
        )
        manifest_writer = ManifestWriter(store=store, secrets=self.secrets, sources=self.sources)

        owners = (
            NodeSelectionActivities(NODE),
            SourceActivities(store, self.sources, self.secrets, self.builder, clock),
            AnalysisActivities(store, analyzer),
            BackupActivities(store, providers, writer, catalog, clock),
            SnapshotActivities(store, snapshotter),
            PauseActivities(store, providers, self.gateways, self._monitors.expect_events, InstanceLocks(), clock),
            RestoreActivities(store, restorer, catalog, clock),
            ManifestActivities(store, writer, manifest_writer, TargetScanner(store, self.targets), recreator, clock),
        )
        # The public methods of these classes are their activities.
        added = [getattr(owner, name) for owner in owners for name in vars(type(owner)) if not name.startswith("_")]
        return merge_activities([super()._activities(), ActivityGroups(shared=added)])


@asynccontextmanager
async def run_backup_harness(client: Client, directory: Path) -> AsyncIterator[BackupHarness]:
    """Yield a harness without applications. Of its providers, only `near` is active."""
    require_restic()
    store = await new_store(directory / "iarnet.db", clock)
    await store.installation.get_or_create_owner(NODE)
    harness = BackupHarness(client, store, directory)
    await harness.add_providers(tunnels=True)
    await harness.activate(harness.near)
    await harness.prepare_repository(LOCAL_TARGET)
    async with harness.run_workers():
        try:
            yield harness
        finally:
            await harness.end_running_watches(*(app.name for app in await store.apps.list()))
    await store.aclose()


async def _unexpected_certificate(host: str) -> None:
    raise AssertionError(f"unexpected certificate for {host}")
