import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import type { Schemas } from "@/api/client";
import { type Changes, dropUnchanged, isSettled, type Submission } from "./changes";
import { draftQuery, overridesQuery } from "./queries";

interface Pending {
  /** The changes after each edit, the latest last. */
  history: Changes[];
  submission?: Submission;
}

const NOTHING: Pending = { history: [] };

/**
 * Keep the changes to an application that are not applied yet. They survive a reload, but never leave the tab.
 *
 * They also survive a deployment that fails, whose rollback reverts the overrides, so that they can be corrected.
 */
export function usePendingChanges({ name: app, created_at, deployment }: Schemas["AppView"]) {
  const client = useQueryClient();
  // The time of creation tells an application from a deleted one with the same name.
  const key = `iarnet.changes.${app}.${created_at}`;
  const read = (): Pending => JSON.parse(sessionStorage.getItem(key) ?? "null") ?? NOTHING;
  const getHistory = ({ history, submission }: Pending) =>
    submission && isSettled(submission, deployment) ? [] : history;
  const [pending, setPending] = useState(read);
  function save(history: Changes[], submission?: Submission) {
    if (history.length) sessionStorage.setItem(key, JSON.stringify({ history, submission }));
    else sessionStorage.removeItem(key);
    setPending({ history, submission });
  }
  const edit = useMutation({
    // Each edit builds on the result of the one before.
    scope: { id: key },
    mutationFn: async (patch: Changes) => {
      const before = getHistory(read());
      const next = dropUnchanged({ ...before.at(-1), ...patch }, await client.fetchQuery(overridesQuery(app)));
      await client.fetchQuery(draftQuery(app, next));
      save([...before, next]);
    },
  });
  const history = getHistory(pending);
  const changes = history.at(-1) ?? {};
  return {
    changes,
    apply: edit.mutateAsync,
    isValidating: edit.isPending,
    /** Remove an override without validating the result. */
    drop: (override: string) => save([...history, { ...changes, [override]: "" }]),
    undo: history.length > 0 ? () => save(history.slice(0, -1)) : undefined,
    clear: () => save([]),
    /** Record the run that deploys the changes. */
    submit: (run: string) => save(history, { run, previous: deployment?.run_id }),
  };
}
