"""Removes the work of other projects from explanations and simulations, which are computed for the whole node."""

import re
from collections.abc import Iterable
from dataclasses import dataclass

from iarnet.models.explanation import PlacementRecord, TaskExplanation
from iarnet.models.project import ProjectFilter
from iarnet.models.simulation import SimulatedWorkload, SimulationResult
from iarnet.store.base import Store

FOREIGN_WORK = "other work"
"""Stands for the ID of a task, claim or allocation that the caller may not read."""

# A GPU's UUID ends with 12 digits too.
_TASK_ID = re.compile(r"(?<![\w-])[0-9a-f]{12}(?![\w-])")


@dataclass(frozen=True)
class _IdMask:
    known: frozenset[str]

    def mask_id(self, id: str) -> str:
        return id if not id or id in self.known else FOREIGN_WORK

    def mask_text(self, text: str) -> str:
        return _TASK_ID.sub(lambda found: self.mask_id(found[0]), text)

    def mask_record(self, record: PlacementRecord) -> PlacementRecord:
        return record.model_copy(update={"victims": tuple(map(self.mask_id, record.victims))})


async def mask_placements(
    store: Store, records: list[PlacementRecord], projects: ProjectFilter
) -> list[PlacementRecord]:
    """Return decisions without the IDs of the foreign work that they preempted."""
    if projects is None:
        return records
    mask = await _load_mask(store, (id for record in records for id in record.victims), projects)
    return [*map(mask.mask_record, records)]


async def mask_explanation(store: Store, explanation: TaskExplanation, projects: ProjectFilter) -> TaskExplanation:
    """Return an explanation without foreign work. The position in the queue still counts it."""
    if projects is None:
        return explanation
    mask = await _load_mask(store, _TASK_ID.findall(explanation.model_dump_json()), projects)
    waiting = explanation.waiting and explanation.waiting.model_copy(
        update={
            "reason": mask.mask_text(explanation.waiting.reason),
            "ahead": tuple(each for each in explanation.waiting.ahead if each.id in mask.known),
            "remedies": tuple(map(mask.mask_text, explanation.waiting.remedies)),
        }
    )
    placements = tuple(map(mask.mask_record, explanation.placements))
    return explanation.model_copy(update={"placements": placements, "waiting": waiting})


async def mask_simulation(store: Store, result: SimulationResult, projects: ProjectFilter) -> SimulationResult:
    """Return a result with only the caller's workloads and volumes, and the hypothetical tasks."""
    if projects is None:
        return result
    apps = await store.projects.map_app_names(projects)
    stored = await _load_mask(store, _TASK_ID.findall(result.model_dump_json()), projects)
    mask = _IdMask(stored.known | {each.id for each in result.workloads if each.is_hypothetical})

    def mask_workload(each: SimulatedWorkload) -> SimulatedWorkload:
        masked = {"preempted_by": mask.mask_id(each.preempted_by), "reason": mask.mask_text(each.reason)}
        return each.model_copy(update=masked)

    workloads = (each for each in result.workloads if each.id in (apps if each.kind == "application" else mask.known))
    volumes = tuple(each for each in result.lost_volumes if each.app in apps)
    return result.model_copy(update={"workloads": tuple(map(mask_workload, workloads)), "lost_volumes": volumes})


async def _load_mask(store: Store, ids: Iterable[str], projects: frozenset[str]) -> _IdMask:
    found = await store.projects.find_projects("task", set(ids))
    return _IdMask(frozenset(id for id, project in found.items() if project in projects))
