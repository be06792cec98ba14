import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { type Changes, dropUnchanged } from "./changes";
import { draftQuery, overridesQuery } from "./queries";

/** Keep the changes to an application that are not applied yet. They survive a reload, but never leave the tab. */
export function usePendingChanges(app: string, createdAt: string) {
  const client = useQueryClient();
  // The time of creation tells an application from a deleted one with the same name.
  const key = `iarnet.changes.${app}.${createdAt}`;
  const read = (): Changes[] => JSON.parse(sessionStorage.getItem(key) ?? "[]");
  const [history, setHistory] = useState(read);
  function save(next: Changes[]) {
    if (next.length) sessionStorage.setItem(key, JSON.stringify(next));
    else sessionStorage.removeItem(key);
    setHistory(next);
  }
  const edit = useMutation({
    // Each edit builds on the result of the one before.
    scope: { id: key },
    mutationFn: async (patch: Changes) => {
      const next = dropUnchanged({ ...read().at(-1), ...patch }, await client.fetchQuery(overridesQuery(app)));
      await client.fetchQuery(draftQuery(app, next));
      save([...read(), next]);
    },
  });
  const changes = history.at(-1) ?? {};
  return {
    changes,
    apply: edit.mutateAsync,
    isValidating: edit.isPending,
    /** Remove an override without validating the result. */
    drop: (override: string) => save([...history, { ...changes, [override]: "" }]),
    undo: history.length > 0 ? () => save(history.slice(0, -1)) : undefined,
    clear: () => save([]),
  };
}
