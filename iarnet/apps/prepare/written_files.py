"""The review of what the instances that a plan removes have written outside their volumes."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass

from iarnet.apps.prepare.carried_data import AUTOMATIC_CAUSES, CarriedData, scan_instance
from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.errors import ConfirmationRequired
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import Revision
from iarnet.models.plan import WARNING_PREFIX, Operation, Plan
from iarnet.models.quantity import format_size
from iarnet.models.retention import RetentionPolicy
from iarnet.models.written_files import CONFIRMATION_FIELD, FileHandling, FileQuery, FileScan
from iarnet.planning.written_files import (
    ALL_DATA,
    assign_file_handling,
    describe_written_files,
    may_carry_data,
    suggest_volume,
)
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import reads_pod_files, require_written_files
from iarnet.store.base import Store


@dataclass(frozen=True)
class WrittenFileReviewer:
    """Names written files in previews, and refuses a manual change that could not save them."""

    store: Store
    providers: Providers
    policy: RetentionPolicy

    async def review(
        self,
        prepare: PrepareChangeInput,
        plan: Plan,
        revision: Revision | None,
        snapshot: AppStateSnapshot,
        carried: CarriedData,
    ) -> Plan:
        """Return the plan with its handling of files. `revision` is None for a stop or a deletion.

        Raises:
            ConfirmationRequired: A manual change removes an instance whose files exceed the limit.
            ProviderRefused: The files of a running instance are to be restored, but its provider cannot read them.
        """
        request, actual = prepare.request, snapshot.actual
        removals = [op for op in plan.operations if op.kind == "remove"]
        for op in (op for op in removals if op.component in request.restore_files):
            if not self._is_pod(op):
                require_written_files(self.providers.get(op.provider_id))
        # A resource has neither overrides nor a retry.
        is_resource = bool(removals and await self.store.resources.find(plan.app))
        names = [c.name for c in revision.components] if revision else [each.component for each in actual]
        remaining = () if is_resource or prepare.kind == "delete" else names
        carry = carried.directories
        if (stopped := snapshot.previous) and remaining and prepare.kind == "stop" and not prepare.compensation:
            single = (c for c in stopped.components if names.count(c.name) == 1 and may_carry_data(stopped, c))
            carry = dict.fromkeys((component.name for component in single), ALL_DATA)
        operations = assign_file_handling(plan.operations, request, actual, remaining, carry)
        plan = plan.model_copy(update={"operations": operations, "notes": (*plan.notes, *carried.notes)})
        is_exempt = is_resource or request.keep_containers or request.cause in AUTOMATIC_CAUSES
        if prepare.dry_run:
            found = await self._scan_removals(plan, FileQuery())
            notes = (self._describe(plan.app, op, scan, is_exempt=is_exempt) for op, scan in found)
            return plan.model_copy(update={"notes": (*plan.notes, *dict.fromkeys(notes))})
        if prepare.may_ask and not is_exempt:
            found = await self._scan_removals(plan, FileQuery(above_bytes=self.policy.saved_files_bytes))
            self._require_within_limit(prepare, found)
        return plan

    def _is_pod(self, removal: Operation) -> bool:
        return reads_pod_files(self.providers.get(removal.provider_id).info)

    async def _scan_removals(self, plan: Plan, query: FileQuery) -> list[tuple[Operation, FileScan]]:
        """Return the removals that leave files behind, each with those files."""

        async def scan(op: Operation, files: FileHandling) -> tuple[Operation, FileScan]:
            found = await scan_instance(self.providers, op, query)
            # After a stop, the data is only saved for a limited time.
            remaining = found.list_remaining(() if files.carry == ALL_DATA else files.carry)
            return op, found.model_copy(update={"directories": remaining})

        removals = ((op, op.files or FileHandling()) for op in plan.operations if op.kind == "remove")
        scans = (scan(op, files) for op, files in removals if not (files.discard or files.restore))
        return [(op, found) for op, found in await asyncio.gather(*scans) if found.directories]

    def _describe(self, app: str, op: Operation, scan: FileScan, *, is_exempt: bool) -> str:
        days, limit = f"{self.policy.saved_files_days:g} days", self.policy.saved_files_bytes
        outcome = f"They will be saved for {days}"
        if scan.size_bytes > limit:
            fate = "they will be deleted" if self._is_pod(op) else f"the stopped container will be kept for {days}"
            outcome = f"They exceed {format_size(limit)}B, so {fate}"
            outcome += "" if is_exempt else " (this needs --keep-containers)"
        command = "" if op.files and op.files.is_final else suggest_volume(app, op.component, scan.directories)
        subject = describe_written_files(op.component, scan.directories, scan.size_bytes)
        return f"{WARNING_PREFIX}{subject} {outcome}, and new instances start without them. {command}".rstrip()

    def _require_within_limit(self, prepare: PrepareChangeInput, found: Sequence[tuple[Operation, FileScan]]) -> None:
        app, limit = prepare.request.app, self.policy.saved_files_bytes
        if large := {op.component: scan for op, scan in found if scan.size_bytes > limit}:
            subjects = (describe_written_files(name, s.directories, s.size_bytes) for name, s in large.items())
            commands = [suggest_volume(app, name, scan.directories) for name, scan in large.items()]
            verb = {"stop": "apps stop", "delete": "apps rm"}.get(prepare.kind, "retry")
            confirmation = (
                f"To continue without them, run `iarnet {verb} {app} --keep-containers` (API: `keep_containers`). "
                f"The stopped containers are then kept for {self.policy.saved_files_days:g} days."
            )
            if any(self._is_pod(op) for op, _ in found if op.component in large):
                commands = ["To keep them, raise the node's `retention.saved_files_bytes`."]
                confirmation += " Kubernetes keeps none, so there the files are deleted."
            raise ConfirmationRequired(
                f"{' '.join(subjects)} At most {format_size(limit)}B can be saved, so nothing was changed.",
                where=CONFIRMATION_FIELD,
                hint=" ".join(filter(None, (*commands, confirmation))),
            )
