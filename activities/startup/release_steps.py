"""The containers of a release phase. Each takes the name, lease and record of the instance that follows it."""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from posixpath import dirname

from activities.startup.failure_logs import attach_failure_logs
from activities.startup.readiness import wait_for_instance
from iarnet.errors import InstanceExited, NotReady
from iarnet.models.instance import InstanceSpec
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.release_phase import ReleaseStep, format_history_key
from iarnet.models.written_files import FileQuery
from iarnet.monitoring.expected_events import EXPECTED_DEPLOY_EVENTS, EXPECTED_REMOVE_EVENTS, ExpectEvents
from iarnet.monitoring.log_collector import AppLogCollector
from iarnet.planning.release_phase import describe_step
from iarnet.providers.base import Provider
from iarnet.providers.capabilities import get_written_files
from iarnet.store.base import Store

_COMMAND_NOT_FOUND = 127


@dataclass(frozen=True)
class ReleaseRunner:
    """Runs release steps on a provider, in place of the instance `spec`, which starts afterward."""

    store: Store
    provider: Provider
    spec: InstanceSpec
    expect_events: ExpectEvents
    prepare_start: Callable[[Provider, InstanceSpec], Awaitable[None]]
    logs: AppLogCollector | None

    async def run(self, steps: Sequence[ReleaseStep]) -> list[str]:
        """Run the steps that have not completed, in order, and return notes for the user. Idempotent.

        Raises:
            InstanceExited: A command failed, or wrote its database outside the volumes. Its container stays.
            NotReady: A command did not complete in time.
        """
        name, notes = self.spec.name, []
        if not steps or ((found := await self.provider.inspect(name)) and found.spec_hash == self.spec.spec_hash):
            return []
        for step in steps:
            job, key = self._build_job(step), format_history_key(self.spec.component, step.kind)
            history = (await self.store.apps.get(job.app)).completed_jobs.get(key)
            events = EXPECTED_DEPLOY_EVENTS | EXPECTED_REMOVE_EVENTS
            async with self.expect_events(self.provider.info.id, name, events):
                if not (history and step.version in history.completed):
                    await self.store.apps.record_job(job.app, key, step.version, is_complete=False)
                    notes += await self._complete(job, step)
                    await self.store.apps.record_job(job.app, key, step.version, is_complete=True)
                if (found := await self.provider.inspect(name)) and found.spec_hash == job.spec_hash:
                    async with self.logs.retain_during_removal(self.provider, found) if self.logs else nullcontext():
                        await self.provider.remove(name, job.epoch)
        return notes

    def _build_job(self, step: ReleaseStep) -> InstanceSpec:
        """Return a copy of the instance that gets no traffic and has no health check."""
        changes = {
            "kind": "job",
            "entrypoint": self.spec.entrypoint if step.keeps_entrypoint else (),
            "command": step.command,
            "ports": (),
            "aliases": (),
            "health": None,
            "container": self.spec.container.model_copy(update={"tty": False, "stdin": False}),
        }
        return self.spec.model_copy(update=changes)

    async def _complete(self, job: InstanceSpec, step: ReleaseStep) -> list[str]:
        key = f"{job.component}.{'setup' if step.kind == 'setup' else 'release'}_command"
        try:
            started = await self.provider.deploy(job)
            await wait_for_instance(self.provider, job, "completed", started, self.prepare_start)
        except (InstanceExited, NotReady) as error:
            if step.warning:
                return [step.warning]
            exited = await self.provider.inspect(job.name)
            if step.kind == "migration" and exited and exited.exit_code == _COMMAND_NOT_FOUND:
                return [
                    f"{WARNING_PREFIX}the image of {job.component} cannot run {describe_step(step)}, so pending "
                    f"migrations are not applied. Add the tool to the image, or run `iarnet deploy {job.app} --set "
                    f"{key}=COMMAND`."
                ]
            outcome = exited.exit_description if exited and exited.state == "exited" else "did not complete"
            error.message = f"{job.component} was not started, because {describe_step(step)} {outcome}."
            change = f"To change the command: `iarnet retry {job.app} --set {key}=…`, where `none` turns it off."
            error.hint = f"{error.hint} {change}".strip()
            await attach_failure_logs(error, self.provider, job)
            raise
        await self._require_database_on_volume(job, step)
        return []

    async def _require_database_on_volume(self, job: InstanceSpec, step: ReleaseStep) -> None:
        """Have the change add a volume for a database file that would disappear with the container."""
        files = get_written_files(self.provider)
        query = FileQuery(include=("/tmp",))  # the server needs even a temporary database that the step has prepared
        databases = (await files.scan_files(job.name, query)).data.databases if files else ()
        if not (path := next(iter(databases), "")):
            return
        key, directory = f"{job.component}.volumes.sqlite", dirname(path)
        error = InstanceExited(
            f"{job.component} was not started, because {describe_step(step)} wrote the database {path}, which is not "
            "in a volume.",
            component=job.component,
            where=path,
            hint=f"Run `iarnet deploy {job.app} --set {key}={directory}`."
            if directory != "/"
            else "Keep the database in a directory, for example by setting WORKDIR in the Dockerfile.",
        )
        error.observed = {key: directory} if directory != "/" else {}
        raise error
