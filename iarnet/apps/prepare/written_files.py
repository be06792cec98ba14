"""The review of what the instances that a plan removes have written outside their volumes."""

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from iarnet.errors import ConfirmationRequired, IarnetError
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import Revision
from iarnet.models.instance import Instance
from iarnet.models.plan import WARNING_PREFIX, Operation, Plan
from iarnet.models.quantity import format_size
from iarnet.models.retention import RetentionPolicy
from iarnet.models.written_files import CONFIRMATION_FIELD, FileQuery, FileScan
from iarnet.planning.written_files import assign_file_handling, describe_written_files, suggest_volume
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import get_written_files, require_written_files
from iarnet.store.base import Store

_AUTOMATIC_CAUSES = ("heal", "recover", "migrate", "autoscale", "rollout")
_SCAN_TIMEOUT_S = 20.0


@dataclass(frozen=True)
class WrittenFileReviewer:
    """Names written files in previews, and refuses a manual change that could not save them."""

    store: Store
    providers: Providers
    policy: RetentionPolicy

    async def review(
        self, prepare: PrepareChangeInput, plan: Plan, revision: Revision | None, actual: Sequence[Instance]
    ) -> Plan:
        """Return the plan with its handling of files. `revision` is None for a stop or a deletion.

        Raises:
            ConfirmationRequired: A manual change removes an instance whose files exceed the limit.
            ProviderRefused: The files of a running instance are to be restored, but its provider cannot read them.
        """
        request = prepare.request
        removals = [op for op in plan.operations if op.kind == "remove"]
        for op in (op for op in removals if op.component in request.restore_files):
            require_written_files(self.providers.get(op.provider_id))
        # A resource has neither overrides nor a retry.
        is_resource = bool(removals and await self.store.resources.find(plan.app))
        names = [c.name for c in revision.components] if revision else [each.component for each in actual]
        remaining = () if is_resource or prepare.kind == "delete" else names
        plan = plan.model_copy(
            update={"operations": assign_file_handling(plan.operations, request, actual, remaining)}
        )
        is_exempt = is_resource or request.keep_containers or request.cause in _AUTOMATIC_CAUSES
        if prepare.dry_run:
            found = await self._scan_removals(plan, FileQuery())
            notes = (self._describe(plan.app, op, scan, is_exempt=is_exempt) for op, scan in found)
            return plan.model_copy(update={"notes": (*plan.notes, *dict.fromkeys(notes))})
        if prepare.may_ask and not is_exempt:
            found = await self._scan_removals(plan, FileQuery(above_bytes=self.policy.saved_files_bytes))
            self._require_within_limit(prepare, found)
        return plan

    async def _scan_removals(self, plan: Plan, query: FileQuery) -> list[tuple[Operation, FileScan]]:
        async def scan(op: Operation) -> tuple[Operation, FileScan]:
            # The removal scans again, and keeps the container if it must.
            with suppress(IarnetError, TimeoutError):
                if files := get_written_files(self.providers.get(op.provider_id)):
                    return op, await asyncio.wait_for(files.scan_files(op.instance, query), _SCAN_TIMEOUT_S)
            return op, FileScan()

        removals = (op for op in plan.operations if op.kind == "remove")
        scans = (scan(op) for op in removals if not (op.files and (op.files.discard or op.files.restore)))
        return [(op, found) for op, found in await asyncio.gather(*scans) if found.directories]

    def _describe(self, app: str, op: Operation, scan: FileScan, *, is_exempt: bool) -> str:
        days, limit = f"{self.policy.saved_files_days:g} days", self.policy.saved_files_bytes
        outcome = f"They will be saved for {days}"
        if scan.size_bytes > limit:
            outcome = f"They exceed {format_size(limit)}B, so the stopped container will be kept for {days}"
            outcome += "" if is_exempt else " (this needs --keep-containers)"
        command = "" if op.files and op.files.is_final else suggest_volume(app, op.component, scan.directories)
        subject = describe_written_files(op.component, scan.directories, scan.size_bytes)
        return f"{WARNING_PREFIX}{subject} {outcome}, and new instances start without them. {command}".rstrip()

    def _require_within_limit(self, prepare: PrepareChangeInput, found: Iterable[tuple[Operation, FileScan]]) -> None:
        app, limit = prepare.request.app, self.policy.saved_files_bytes
        if large := {op.component: scan for op, scan in found if scan.size_bytes > limit}:
            subjects = (describe_written_files(name, s.directories, s.size_bytes) for name, s in large.items())
            commands = (suggest_volume(app, name, scan.directories) for name, scan in large.items())
            verb = {"stop": "apps stop", "delete": "apps rm"}.get(prepare.kind, "retry")
            confirmation = (
                f"To continue without them, run `iarnet {verb} {app} --keep-containers` (API: `keep_containers`). "
                f"The stopped containers are then kept for {self.policy.saved_files_days:g} days."
            )
            raise ConfirmationRequired(
                f"{' '.join(subjects)} At most {format_size(limit)}B can be saved, so nothing was changed.",
                where=CONFIRMATION_FIELD,
                hint=" ".join(filter(None, (*commands, confirmation))),
            )
