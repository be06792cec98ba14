import { createStore, createTabStore } from "@/lib/store";
import type { components } from "./schema";

/** The signed-in principal with its permissions. */
export type Caller = components["schemas"]["Caller"];
export type Action = Caller["actions"][number];

/** The response of `/api/auth/me`, which live updates keep current. It is null until the node has responded. */
export const caller = createStore<Caller | null>(null);

/** The project that lists are narrowed to and that new things are created in, or null for all projects. */
export const selectedProject = createTabStore("iarnet.project");

/** Return whether a caller may perform an action in a project, or with null in at least one. */
export function permits(who: Caller | null, action: Action, project: string | null): boolean {
  if (!who) return false;
  if (who.actions.includes(action)) return true;
  return Object.entries(who.projects).some(([name, held]) => (project ?? name) === name && held.includes(action));
}

/** Return whether the user may perform an action in the selected project. Components use `useCan` instead. */
export function isAllowed(action: Action): boolean {
  return permits(caller.get(), action, selectedProject.get());
}
