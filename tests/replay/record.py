"""Record all histories again from real runs on a node and a Docker engine: `python -m tests.replay.record`.

This is needed when a workflow's commands change. If runs of the old version may still be open, keep the old history
under another name and use `workflow.patched` in the workflow.
"""

import asyncio
import json
import shutil
import socket
import tempfile
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

import docker
from temporalio.client import Client, WorkflowFailureError

from activities.leases import notify_lease_workflow
from activities.open_runs import is_run_open
from activities.options import SHARED_TASK_QUEUE
from iarnet.federation.adoption.records import sign_record
from iarnet.models.control import ControlEntry
from iarnet.models.sharing import PeerLease, Scope
from iarnet.network.membership.certificates import generate_key, load_authority
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.state import Enrollment, MembershipFiles
from iarnet.planning.operation_batches import MIN_BATCH_SIZE
from iarnet.store.factory import open_store
from tests.replay.histories import save_history
from tests.support.inference.smol import download_model
from tests.support.network.control_records import build_claim, build_state
from tests.support.network.peers import build_peer
from tests.support.node.busybox import application, worker
from tests.support.node.gossip_state import wait_for_cursor
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.repository import Repository, repository
from tests.support.node.tasks import block_task_files, describe_script, submit, wait_for_end
from tests.support.node.temporal_client import connect_client
from tests.support.ports import find_free_address
from tests.support.providers.cloud import get_pool, run_ec2
from tests.support.providers.docker_engine import engine_url
from tests.support.resets import get_latest_run, list_reset_points, reset_run

GOOD = "httpd -f -p 8080 -h /etc"
BROKEN = "sh -c 'echo the ledger is torn; exit 1'"
NEVER_READY = "sleep 3600"
PORTS = {
    "IARNET_GATEWAY__HTTP_PORT": "18080",
    "IARNET_GATEWAY__HTTPS_PORT": "18443",
    "IARNET_NETWORK__JOIN_LISTEN_ADDR": "127.0.0.1:0",
    "IARNET_PEER_LISTEN_ADDR": "127.0.0.1:0",
}
APP = """
components:
  data: {{kind: cache, image: busybox:stable, command: httpd -f -p 6000 -h /etc, ports: [6000/tcp]}}
  web:
    kind: web
    image: busybox:stable
    command: {command}
    ports: [8080]
    publish: true
    health: {{path: /hostname, start_period: 60s}}
    secrets: {{TOKEN: web/token}}
    needs: [data]
"""
CACHED_APP = """
components:
  cache: {kind: cache, image: redis:7, ports: [6379/tcp]}
  client:
    kind: worker
    image: busybox:stable
    command: sh -c 'test -z "$BAD_REDIS_URL" && touch /tmp/up && exec sleep 3600'
    env: {CACHE_URL: "redis://cache:6379/0"}
    health: {command: [test, -e, /tmp/up], interval: 1s}
    stop_grace_period: 0s
    needs: [cache]
"""


@dataclass(frozen=True)
class Recorder:
    """Runs workflows and saves their histories. `replacements` maps machine-specific strings to placeholders."""

    running: NodeProcess
    client: Client
    source: Repository
    replacements: dict[str, str]

    async def run(self, name: str, kind: str, workflow_id: str, value: Any, cancel_at: str = "") -> None:
        """Run a workflow to its end, successful or not. Cancel it when the component `cancel_at` starts."""
        handle = await self.client.start_workflow(kind, value, id=workflow_id, task_queue=SHARED_TASK_QUEUE)
        if cancel_at:
            await asyncio.to_thread(until, lambda: self._is_starting(workflow_id, cancel_at), f"{cancel_at} starts")
            await handle.cancel()
        try:
            await handle.result()
            print(f"{name}: succeeded")
        except WorkflowFailureError as error:
            print(f"{name}: {error.cause}")
        await self.save_run(name, workflow_id, handle.result_run_id)

    async def reset(self, name: str, workflow_id: str) -> None:
        """Reset the latest run to its second workflow task."""
        run = await get_latest_run(self.client, workflow_id)
        run = await reset_run(self.client, run, (await list_reset_points(run))[1])
        with suppress(WorkflowFailureError):
            await run.result()
        await self.save_run(name, workflow_id, run.run_id)

    async def save_run(self, name: str, workflow_id: str, run_id: str | None = None) -> None:
        handle = self.client.get_workflow_handle(workflow_id, run_id=run_id)
        save_history(name, await handle.fetch_history(), self.replacements)

    def commit(self, command: str) -> None:
        self.source.write("iarnet.yaml", APP.format(command=command)).commit()

    def kill_container(self, app: str, component: str) -> None:
        """Kill the component's container and wait until the health watch has restarted it."""
        (container,) = self.running.containers(app)[component]
        engine = docker.APIClient(base_url=self.running.docker_url, version="auto")
        engine.kill(container)
        until(lambda: self._events(app, "instance.restarted"), f"{component} is back")
        engine.close()

    async def cycle_certificate(self, app: str, host: str) -> None:
        """Add a domain whose ACME order fails, switch it to the internal CA, remove it, and wait for its watch to
        end.
        """
        domains = "/api/v1/communication/domains"
        domain = {"app": app, "component": "web"}
        self.running.api("POST", domains, domain | {"host": host, "certificate": "acme"}).raise_for_status()
        await asyncio.to_thread(until, lambda: self._events(app, "certificate.failed"), f"{host} is refused")
        self.running.api("PUT", f"{domains}/{host}", domain | {"certificate": "internal"}).raise_for_status()
        await asyncio.to_thread(until, lambda: self._events(app, "certificate.issued"), f"{host} has a certificate")
        self.running.api("DELETE", f"{domains}/{host}").raise_for_status()
        await self.client.get_workflow_handle(f"certificate.{host}").result()

    def _events(self, app: str, kind: str) -> list[Any]:
        found = self.running.api("GET", f"/api/v1/apps/{app}/events").json()["events"]
        return [event for event in found if event["kind"] == kind]

    def _is_starting(self, workflow_id: str, component: str) -> bool:
        done = self.running.temporal(
            "workflow", "query", "--workflow-id", workflow_id, "--type", "progress", "-o", "json"
        )
        rows = done.json["queryResult"][0]["components"] or () if done.code == 0 else ()
        return any((row["component"], row["phase"]) == (component, "starting") for row in rows)


async def record(recorder: Recorder) -> None:
    run, save_run = recorder.run, recorder.save_run
    app: dict[str, Any] = {"app": "orchard"}
    git = {"git": {"url": recorder.source.url}}
    await run("ImportApp-good", "ImportApp", "import.orchard.main", app | git)
    await run(
        "ImportApp-failed", "ImportApp", "import.gone.1", {"app": "gone", "git": {"url": "file:///srv/example/gone"}}
    )
    await run("AnalyzeApp-failed", "AnalyzeApp", "analyze.orchard.0", app | {"commit": "0" * 40})
    await run("AnalyzeApp-good", "AnalyzeApp", "analyze.orchard.1", app)
    await run("PlanChange-good", "PlanChange", "plan.orchard.1", app)
    await run("PlanChange-failed", "PlanChange", "plan.orchard.2", app | {"revision": 9})
    await run("SelectProviders-failed", "SelectProviders", "select.nobody.1", {"app": "nobody"})

    recorder.commit(NEVER_READY)
    await run("DeployApp-cancelled", "DeployApp", "change.orchard", app, cancel_at="web")
    recorder.commit(BROKEN)
    await run("DeployApp-held", "DeployApp", "change.orchard", app)
    await recorder.reset("DeployApp-reset", "change.orchard")
    recorder.commit(GOOD)
    await run("DeployApp-good", "DeployApp", "change.orchard", app | {"cause": "retry"})
    await run("SelectProviders-good", "SelectProviders", "select.orchard.2", app | {"reserve": True, "n": 2})
    await asyncio.to_thread(recorder.kill_container, "orchard", "data")
    await recorder.cycle_certificate("orchard", "orchard.localhost")
    await save_run("CertificateWatch-good", "certificate.orchard.localhost")
    await run("CertificateWatch-failed", "CertificateWatch", "certificate.other", {"host": "orchard.localhost"})
    recorder.commit(BROKEN)
    await run("DeployApp-rolled-back", "DeployApp", "change.orchard", app)
    await run("DeployApp-wrong-id", "DeployApp", "deploy.orchard", app)
    await run("DeployApp-wrong-input", "DeployApp", "change.orchard", {"name": "orchard"})
    await run("StopApp-good", "StopApp", "change.orchard", app)
    await run("StopApp-failed", "StopApp", "change.nobody", {"app": "nobody"})
    await run("DeleteApp-failed", "DeleteApp", "change.nobody", {"app": "nobody"})
    await run("DeleteApp-good", "DeleteApp", "change.orchard", app | {"keep_data": False})
    await recorder.reset("DeleteApp-reset", "change.orchard")
    await save_run("HealthWatch-good", "watch.orchard")
    await run("HealthWatch-failed", "HealthWatch", "watch.other", app)
    await save_run("ProviderWatch-good", "provider.local-docker")
    nowhere = {"provider_id": "nowhere", "home": recorder.running.name}
    await run("ProviderWatch-failed", "ProviderWatch", "provider.nowhere", nowhere)
    await record_reconcile(recorder)
    await record_pruning(recorder)
    await record_gossip(recorder)
    await record_lease(recorder)
    await record_machine(recorder)
    await record_tasks(recorder)
    await record_built_task(recorder)
    await record_claims(recorder)
    await record_bindings(recorder)
    await record_batches(recorder)
    await record_rollout(recorder)
    await record_backups(recorder)
    await record_transfers(recorder)
    await record_serving(recorder)
    await record_jobs(recorder)
    await record_resources(recorder)
    await record_node_backups(recorder)
    await record_preview(recorder)
    await record_group(recorder)
    await record_moves(recorder)
    await record_adoption(recorder)


async def record_pruning(recorder: Recorder) -> None:
    await recorder.run("Prune-good", "Prune", "prune.1", {"dry_run": True})
    await recorder.run("Prune-backups", "Prune", "prune.2", {"scope": "backups"})
    await recorder.run("Prune-failed", "Prune", "clean-up", {})


async def record_batches(recorder: Recorder) -> None:
    many = {"app": "grove", "git": {"url": recorder.source.url}, "settings": {"web.replicas": str(MIN_BATCH_SIZE)}}
    recorder.commit(GOOD)
    await recorder.run("DeployApp-batch", "DeployApp", "change.grove", many)
    recorder.commit(BROKEN)
    await recorder.run("DeployApp-batch-rolled-back", "DeployApp", "change.grove", many)
    await recorder.run("DeleteApp-batch", "DeleteApp", "change.grove", {"app": "grove", "keep_data": False})


async def record_rollout(recorder: Recorder) -> None:
    node = recorder.running
    recorder.commit(GOOD)
    await asyncio.to_thread(node.ok, "deploy", recorder.source.url, "--name", "lagoon")
    settings = {"web.rollout.strategy": "blue-green", "web.rollout.keep": "1s", "web.env.COLOR": "green"}
    await recorder.run("DeployApp-rollout", "DeployApp", "change.lagoon", {"app": "lagoon", "settings": settings})
    await asyncio.to_thread(node.ok, "deployments", "rollouts", "promote", "-a", "lagoon")
    await recorder.client.get_workflow_handle("rollout.lagoon.2").result()
    await recorder.save_run("Rollout-good", "rollout.lagoon.2")
    await recorder.run("Rollout-failed", "Rollout", "rollout.other", {"app": "lagoon", "id": "lagoon.2"})
    await asyncio.to_thread(node.ok, "apps", "rm", "lagoon", "--yes")


async def record_bindings(recorder: Recorder) -> None:
    """Replace a cache with its data, rotate the password, and take the binding back."""
    run, save_run = recorder.run, recorder.save_run
    recorder.source.write("iarnet.yaml", CACHED_APP).commit()
    await asyncio.to_thread(recorder.running.ok, "deploy", recorder.source.url, "--name", "pond")
    await asyncio.to_thread(recorder.running.ok, "resources", "create", "redis", "well")
    binding = {"app": "pond", "resource": "well"}
    await run("BindResource-failed", "BindResource", "bind.pond", binding | {"prefix": "BAD_"})
    await run("CopyData-failed", "CopyData", "change.well", binding)
    await run("BindResource-good", "BindResource", "bind.pond", binding | {"replaces": "cache", "copy_data": True})
    await save_run("CopyData-good", "change.well")
    await run("RotateCredentials-good", "RotateCredentials", "rotate.well", {"resource": "well"})
    await save_run("ChangePassword-good", "change.well")
    await run("RotateCredentials-failed", "RotateCredentials", "rotate.nobody", {"resource": "nobody"})
    await save_run("ChangePassword-failed", "change.nobody")
    await run("UnbindResource-failed", "UnbindResource", "bind.pond", binding)
    await run("UnbindResource-good", "UnbindResource", "bind.pond", binding | {"restore_replaced": True})


async def record_tasks(recorder: Recorder) -> None:
    for name, spec in (("good", describe_script("true")), ("failed", describe_script("exit 1", retries=1))):
        await recorder.run(f"RunTask-{name}", "RunTask", f"task.{name}", {"id": name, "spec": spec})
    await record_collection(recorder)


async def record_collection(recorder: Recorder) -> None:
    with block_task_files(recorder.running):
        (id,) = submit(recorder.running, describe_script("touch $IARNET_OUTPUT_DIR/result", outputs=True))
        await asyncio.to_thread(wait_for_end, recorder.running, id)
        await recorder.run("CollectOutputs-failed", "CollectOutputs", f"task-outputs.{id}", {"id": id})
    await recorder.run("CollectOutputs-good", "CollectOutputs", f"task-outputs.{id}", {"id": id})


async def record_built_task(recorder: Recorder) -> None:
    code = repository(recorder.source.path.with_name("seedling"), Dockerfile="FROM busybox:stable\n")
    spec = describe_script("true", image="", source={"url": code.url})
    await recorder.run("RunTask-built", "RunTask", "task.built", {"id": "built", "spec": spec})


async def record_claims(recorder: Recorder) -> None:
    good = {"container": describe_script("sleep 1", stop_grace_period_s=0), "ttl_s": 8}
    failed = {"container": describe_script("true", image="iarnet.invalid/missing:1")}
    for name, spec in (("expiring", good), ("missing", failed)):
        case = "good" if spec is good else "failed"
        await recorder.run(f"GpuClaim-{case}", "GpuClaim", f"gpu-claim.{name}", {"id": name, "spec": spec})


async def record_reconcile(recorder: Recorder) -> None:
    await recorder.run("Reconcile-good", "Reconcile", "reconcile.local-docker.1", {"provider_id": "local-docker"})
    await recorder.run("Reconcile-failed", "Reconcile", "reconcile.nowhere", {"provider_id": "nowhere"})


async def record_gossip(recorder: Recorder) -> None:
    """Write a peer's join and failure to the node's store, as its network would."""
    name = recorder.running.name
    store = await open_store(f"sqlite:///{recorder.running.data / 'iarnet.db'}", partial(datetime.now, UTC))
    gossip = recorder.client.get_workflow_handle(f"gossip.{name}")
    for cursor, status in enumerate(("alive", "dead"), 1):
        await store.peers.record(name, [build_peer("rack-2", status=status)])
        await asyncio.to_thread(wait_for_cursor, recorder.running, cursor)
    await store.aclose()
    await recorder.save_run("Gossip-good", gossip.id)
    await recorder.run("Gossip-failed", "Gossip", "gossip.other", {"node": name})


async def record_lease(recorder: Recorder) -> None:
    """Write a lease to the node's store, as a member's call would, and evict it while its workflow sleeps."""
    now, node = datetime.now(UTC), recorder.running.name
    lease = PeerLease(
        id="orchard-0",
        scope=Scope(origin_id="rack-2", provider_id="local-docker"),
        app="orchard",
        origin_name="rack-2",
        controller_id="rack-2",
        state="active",
        created_at=now,
        renewed_at=now,
    )
    store = await open_store(f"sqlite:///{recorder.running.data / 'iarnet.db'}", partial(datetime.now, UTC))
    await store.peer_leases.save(lease)
    await store.aclose()
    await notify_lease_workflow(recorder.client, node, lease)
    handle = recorder.client.get_workflow_handle(lease.workflow_id)
    async for event in handle.fetch_history_events(wait_new_event=True):
        if event.HasField("timer_started_event_attributes"):
            break
    await asyncio.to_thread(recorder.running.ok, "network", "leases", "evict", lease.id, "--yes")
    await handle.result()
    await recorder.save_run("Lease-good", handle.id)
    await recorder.run("Lease-failed", "Lease", "lease.other", {"lease_id": lease.id, "node": node})


async def record_machine(recorder: Recorder) -> None:
    """Let a pool create a machine that never answers. Its address is one of the loopback network."""
    running = recorder.running
    with run_ec2("127.77.0.0/24") as ec2:
        await asyncio.to_thread(ec2.create_pool, running, "barn", "--max-machines=1", "--start-timeout=4s")
        (task,) = submit(running, describe_script("true", placement={"pool": "barn"}))
        (machine,) = await asyncio.to_thread(until, lambda: get_pool(running, "barn")["machines"], "it is recorded")
        await asyncio.to_thread(until, lambda: not get_pool(running, "barn")["machines"], "it is destroyed")
        await asyncio.to_thread(running.ok, "tasks", "stop", task)
        await recorder.client.get_workflow_handle(workflow_id := f"machine.{machine['name']}").result()
        await recorder.save_run("CloudMachine-good", workflow_id)
    await recorder.run("CloudMachine-failed", "CloudMachine", "machine.other", {"pool": "barn", "name": "barn-1"})


async def create_network(running: NodeProcess) -> None:
    if running.api("GET", "/api/v1/network").json()["role"] == "none":
        await asyncio.to_thread(running.ok, "network", "create")


async def record_group(recorder: Recorder) -> None:
    """Create a group, and leave it while its workflow sleeps."""
    running = recorder.running
    await create_network(running)
    id = running.api("POST", "/api/v1/groups", {"name": "lab"}).raise_for_status().json()["id"]
    handle = recorder.client.get_workflow_handle(f"group.{id}")
    while not await is_run_open(recorder.client, handle.id):  # noqa: ASYNC110
        await asyncio.sleep(0.1)
    async for event in handle.fetch_history_events(wait_new_event=True):
        if event.HasField("timer_started_event_attributes"):
            break
    await asyncio.to_thread(running.ok, "network", "groups", "leave", "lab", "--yes")
    await handle.result()
    await recorder.save_run("SwarmGroup-good", handle.id)
    await recorder.run("SwarmGroup-failed", "SwarmGroup", "group.other", {"group_id": id, "node": running.name})


async def record_moves(recorder: Recorder) -> None:
    """Move a component with a volume to a second node on the same engine, and fail to move it back."""
    running, app = recorder.running, {"app": "nursery", "components": ["store"]}
    source = application(running.directory.parent / "nursery", worker("store", volumes="{data: /data}"))
    await asyncio.to_thread(running.ok, "deploy", source.url, "--name", "nursery")
    await create_network(running)
    token = (await asyncio.to_thread(running.ok, "--json", "network", "tokens", "create")).json["token"]
    joining = {"IARNET_NETWORK__JOIN_TOKEN": token, "IARNET_PEER_LISTEN_ADDR": find_free_address()}
    with run_node(
        running.directory.parent / "lender", running.docker_url, IARNET_SHARING__IMAGES="*", **joining
    ) as peer:
        recorder.replacements[peer.name] = "lender"
        await asyncio.to_thread(until, lambda: peer.name in running.ok("providers").out, "the peer is known")
        drain = {"provider_id": "local-docker", "moves": [app | {"to": peer.name}]}
        await recorder.run("DrainProvider-good", "DrainProvider", "drain.local-docker", drain)
        await recorder.save_run("MoveComponents-good", "change.nursery")
        await recorder.run("DrainProvider-failed", "DrainProvider", "drain.local-docker", drain)
        await asyncio.to_thread(running.ok, "providers", "uncordon", "local-docker")
        back = app | {"to": "local-docker"}
        await recorder.run("MoveComponents-failed", "MoveComponents", "change.nursery", back)
        await asyncio.to_thread(running.ok, "apps", "rm", "nursery", "--yes", "--delete-data")


async def record_backups(recorder: Recorder) -> None:
    running, run, app = recorder.running, recorder.run, {"app": "cellar"}
    declaration = "components: {db: {kind: database, image: busybox:stable, command: sleep 3600, volumes: {d: /d}}}"
    source = repository(running.directory / "cellar", iarnet_DOT_yaml=declaration)
    await asyncio.to_thread(running.ok, "deploy", source.url, "--name", "cellar")
    await run("BackupApp-good", "BackupApp", "change.cellar", app)
    (backup,) = running.api("GET", "/api/v1/backups?app=cellar").json()["backups"]
    restore = app | {"backup_id": backup["id"]}
    await run("RestoreBackup-good", "RestoreBackup", "change.cellar", restore)
    await asyncio.to_thread(running.ok, "apps", "stop", "cellar")
    await run("RestoreBackup-stopped", "RestoreBackup", "change.cellar", restore)
    await asyncio.to_thread(running.ok, "backups", "restore", backup["id"], "--as", "cellar-copy")
    await recorder.save_run("RestoreBackup-missing", "change.cellar-copy")
    target = {"project": "default", "name": "local"}
    await run("OpenBackupTarget-failed", "OpenBackupTarget", "backup-target.default.local", target)
    await asyncio.to_thread(running.ok, "backups", "targets", "create", "nas", str(running.directory / "nas"))
    await recorder.save_run("OpenBackupTarget-good", "backup-target.default.nas")
    schedule = {"every_hours": 744, "target": "nas", "verify_every_days": 1}
    running.api("PUT", "/api/v1/backup-schedules/cellar", schedule).raise_for_status()
    for case in ("good", "failed"):
        await run(f"ScheduledBackup-{case}", "ScheduledBackup", "backup-schedule.cellar.run", app)
        shutil.rmtree(running.directory / "nas", ignore_errors=True)
    await recorder.save_run("BackupApp-failed", "change.cellar")
    shutil.rmtree(running.data / "backups")
    await run("RestoreBackup-failed", "RestoreBackup", "change.cellar", restore)


async def record_transfers(recorder: Recorder) -> None:
    """Close a transfer, leave one to its idle timeout, and start one for a volume that does not exist."""
    await asyncio.to_thread(recorder.running.ok, "volumes", "create", "attic")
    request = {"app": "attic", "key": "server/data", "provider_id": "local-docker"}
    handle = await recorder.client.start_workflow(
        "TransferFiles", request, id="transfer.attic.1", task_queue=SHARED_TASK_QUEUE
    )
    await handle.execute_update("wait_until_ready")
    for signal in ("renew", "close"):
        await handle.signal(signal)
    await handle.result()
    await recorder.save_run("TransferFiles-good", handle.id)
    await recorder.run("TransferFiles-idle", "TransferFiles", "transfer.attic.2", request)
    await recorder.run("TransferFiles-failed", "TransferFiles", "transfer.attic.3", request | {"key": "server/gone"})


async def record_serving(recorder: Recorder) -> None:
    """Serve a model from a directory, and then one whose weights are damaged."""
    damaged = shutil.copytree(await asyncio.to_thread(download_model), recorder.running.directory / "damaged")
    (damaged / "model.safetensors").write_bytes(bytes(100))
    for case, directory in (("failed", damaged), ("good", download_model())):
        started = await asyncio.to_thread(
            recorder.running.ok, "--json", "models", "serve", str(directory), "--detach"
        )
        workflow_id = json.loads(started.out)["run"]["workflow_id"]
        with suppress(WorkflowFailureError):
            await recorder.client.get_workflow_handle(workflow_id).result()
        await recorder.save_run(f"ServeModel-{case}", workflow_id)
    await asyncio.to_thread(recorder.running.ok, "models", "rm", directory.name, "--yes", "--delete-data")


async def record_jobs(recorder: Recorder) -> None:
    running = recorder.running
    schedules = "{tally: {cron: '* * * * *', command: 'true'}}"
    declaration = f"components: {{clerk: {{image: busybox:stable, replicas: 0, schedules: {schedules}}}}}"
    source = repository(running.directory / "barn", iarnet_DOT_yaml=declaration)
    await asyncio.to_thread(running.ok, "deploy", source.url, "--name", "barn")
    query = (
        "workflow",
        "list",
        "--output",
        "json",
        "--query",
        'WorkflowType = "ScheduledJob" AND IarnetApp = "barn"',
    )
    runs = await asyncio.to_thread(until, lambda: running.temporal(*query).json, "a tick has started a run", 150)
    await recorder.save_run("ScheduledJob-good", runs[0]["execution"]["workflowId"])
    await recorder.run("ScheduledJob-failed", "ScheduledJob", "job-schedule.barn", {"app": "barn"})
    await asyncio.to_thread(running.ok, "apps", "rm", "barn", "--yes")


async def record_resources(recorder: Recorder) -> None:
    running, run, resource = recorder.running, recorder.run, {"resource": "pantry"}
    await asyncio.to_thread(running.ok, "resources", "create", "postgres", "pantry")
    await recorder.save_run("DeployResource-good", "change.pantry")
    upgrade = resource | {"settings": {"version": "16"}}
    await run("DeployResource-failed", "DeployResource", "change.pantry", upgrade)
    await run("UpgradeResource-good", "UpgradeResource", "change.pantry", upgrade)
    too_large = resource | {"settings": {"version": "17", "memory": "900Ti"}}
    await run("UpgradeResource-failed", "UpgradeResource", "change.pantry", too_large)
    await run("DeleteResource-good", "DeleteResource", "change.pantry", resource | {"keep_data": False})
    await run("DeleteResource-failed", "DeleteResource", "change.pantry", resource)


async def record_node_backups(recorder: Recorder) -> None:
    running, request = recorder.running, {"project": "default", "target": "vault"}
    await asyncio.to_thread(running.ok, "backups", "targets", "create", "vault", str(running.directory / "vault"))
    await asyncio.to_thread(running.ok, "backups", "schedules", "set", "--node", "--target", "vault")
    for case in ("good", "failed"):
        await recorder.run(f"BackupNode-{case}", "BackupNode", "backup-node.default.vault.run", request)
        shutil.rmtree(running.directory / "vault", ignore_errors=True)


async def record_preview(recorder: Recorder) -> None:
    source = application(recorder.running.directory.parent / "hedge", worker("web", stop_grace_period="0s"))
    for command in (
        ("resources", "create", "files", "shed"),
        ("deploy", source.url, "--name", "hedge"),
        ("resources", "bind", "-a", "hedge", "shed"),
        ("environments", "preview-policy", "set", "hedge", "--databases", "empty"),
        ("environments", "previews", "create", "-a", "hedge", "main"),
    ):
        await asyncio.to_thread(recorder.running.ok, *command)
    await recorder.save_run("DeployApp-preview", "change.hedge-br-main")


async def record_adoption(recorder: Recorder) -> None:
    """Write the record of a lost member to the node's store. The node reads it when it starts again."""
    running, clock = recorder.running, partial(datetime.now, UTC)
    await create_network(running)
    enrollment, key = MembershipFiles(running.data / "network").enrollment, generate_key()
    authority = load_authority(enrollment.authority_key, enrollment.authority)
    certificate = authority.issue(key.public_key(), "rack-2", admin=True, now=clock(), lifetime=timedelta(days=1))
    lost = Credentials(key, Enrollment(certificate=certificate, authority=authority.certificate), clock)
    record = sign_record(lost, build_claim(lost, lost, app="meadow"), build_state("meadow"))
    store = await open_store(f"sqlite:///{running.data / 'iarnet.db'}", clock)
    await store.controls.save(ControlEntry(record=record))
    await store.aclose()
    await asyncio.to_thread(running.kill)
    await asyncio.to_thread(running.up)
    await recorder.run("AdoptApp-good", "AdoptApp", "adopt.meadow", {"app": "meadow", "node": running.name})
    await recorder.run("AdoptApp-failed", "AdoptApp", "adopt.nobody", {"app": "nobody", "node": running.name})


async def main() -> None:
    # Nothing listens at this address, so the CA error is the same on every machine.
    acme = {"IARNET_GATEWAY__ACME__DIRECTORY": "https://localhost:1/directory", **PORTS}
    with (
        tempfile.TemporaryDirectory() as directory,
        run_node(Path(directory) / "node", engine_url(), **acme) as running,
    ):
        client = await connect_client(running, identity="recorder")
        source = repository(Path(directory) / "orchard", iarnet_DOT_yaml=APP.format(command=GOOD))
        replacements = {
            directory: "/srv/example",
            "/tmp/.ollama": "/srv/example/.ollama",
            running.docker_url: "unix:///var/run/docker.sock",
            socket.gethostname(): "example",
            running.name: "example",
        }
        await record(Recorder(running, client, source, replacements))


if __name__ == "__main__":
    asyncio.run(main())
