/** What the pages derive from a task. */

import type { Schemas } from "@/api/client";
import { describeFailure } from "@/i18n/errors";
import { quoteArgument } from "@/lib/cli";

export type Task = Schemas["Task"];
export type TaskSpec = Schemas["TaskSpec"];
export type TaskState = Task["state"];

/** The states that each filter of the list selects. No state means all. */
export const FILTERS = {
  all: [],
  active: ["starting", "running"],
  waiting: ["queued", "blocked"],
  succeeded: ["succeeded"],
  failed: ["failed", "timed_out", "lost"],
  stopped: ["stopped", "skipped"],
} satisfies Record<string, TaskState[]>;

export type Filter = keyof typeof FILTERS;

/** Return the filter with this name, or else the one that selects everything. */
export function parseFilter(name: string): Filter {
  return Object.hasOwn(FILTERS, name) ? (name as Filter) : "all";
}

/** Return how many tasks a filter selects, given the counts by state. */
export function countTasks(counts: Readonly<Record<string, number>>, filter: Filter): number {
  const states = filter === "all" ? Object.keys(counts) : FILTERS[filter];
  return states.reduce((sum, state) => sum + (counts[state] ?? 0), 0);
}

/** Return a task's name, or else its ID, with its index if it belongs to an array. */
export function getTaskName({ id, spec, index }: Task): string {
  return `${spec.name ?? id}${spec.count > 1 ? `[${index}]` : ""}`;
}

/** Return the path of a workload's page. The ID of an application is its name. */
export function getWorkloadPath(kind: Task["kind"] | "application", id: string): string {
  const prefixes = {
    task: "/tasks/",
    claim: "/gpus/claims/",
    allocation: "/scheduling/allocations?allocation=",
    application: "/apps/",
  };
  return prefixes[kind] + encodeURIComponent(id);
}

/** Return an argument vector as a command line. */
export function formatCommand(command: readonly string[]): string {
  return command.map(quoteArgument).join(" ");
}

/** Return what a task runs: its image or source, and its command. */
export function describeProgram({ image, source, command }: TaskSpec): string {
  return [source?.url ?? image, formatCommand(command)].filter(Boolean).join(" · ");
}

/** Return whether a task waits for the build of its image. */
export function isBuilding({ state, build }: Task): boolean {
  return state === "blocked" && build?.architectures.length === 0;
}

/** Return the specification that repeats a task. An input that named a task of the same submission gets its ID. */
export function getRepeatableSpec({ spec, inputs }: Task): TaskSpec {
  const resolved = inputs.map(({ name, file_set }) => {
    const task = /^outputs\.(.+)/.exec(file_set)?.[1] ?? null;
    return { name, task, upload: task ? null : file_set };
  });
  return { ...spec, inputs: resolved };
}

/** Return why a task waits, what hinders it, or why it did not succeed. */
export function getReason(task: Task): string {
  return describeFailure(task.error) || task.message;
}
