import { type Action, getRunAction, isActive, isChanging } from "../app/lifecycle";

export type BulkAction = "run" | "stop" | "restart" | "delete";

/** Return what a bulk action means for one application, or null if there is nothing to do. */
export function resolveAction(action: BulkAction, app: Parameters<typeof isActive>[0]): Action | null {
  if (action === "delete") return action;
  if (action === "run") return ["running", "degraded"].includes(app.status) ? null : getRunAction(app);
  // The node refuses a second change and says why, which is more useful than skipping it.
  return isActive(app) || isChanging(app) ? action : null;
}

/** Call `work` for each item in order, with at most `limit` calls unfinished. `work` must not reject. */
export async function forEachLimited<T>(
  items: readonly T[],
  limit: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const queue = items.values();
  const worker = async () => {
    for (const item of queue) await work(item);
  };
  await Promise.all(Array.from({ length: limit }, worker));
}
