import { useMutation, useMutationState } from "@tanstack/react-query";
import type { Schemas } from "@/api/client";
import { CONNECTION_FAILED, toProblem } from "@/api/errors";
import { queryClient } from "@/api/queries";
import { waitForRun } from "@/api/runs";
import { Button } from "./Button";
import { useT } from "./locales";
import { Alert, InlineCode, Problem } from "./Problem";
import { Spinner } from "./States";
import { toast } from "./toast";

/** A started run, and what to say while it runs and once it has succeeded. */
interface TrackedRun {
  run: Schemas["RunAccepted"];
  pending: string;
  done: string;
}

const MUTATION_KEY = ["tracked-runs"];

/** Return a function that follows a run until it ends, also after the caller has unmounted. See `RunNotices`. */
export function useTrackRun(): (tracked: TrackedRun) => void {
  return useMutation({
    mutationKey: MUTATION_KEY,
    mutationFn: ({ run }: TrackedRun) => waitForRun(run.workflow_id, run.run_id),
    // The run outlasts a lost connection and a restart of the node.
    retry: (_, error) => toProblem(error).code === CONNECTION_FAILED,
    retryDelay: 1000,
    gcTime: Number.POSITIVE_INFINITY,
    onSuccess(notes, { done }) {
      if (!notes.length) toast.success(done);
    },
  }).mutate;
}

/** Show the tracked runs of this browser tab. A failure or a note stays until it is dismissed. */
export function RunNotices() {
  const t = useT();
  const runs = useMutationState({
    filters: { mutationKey: MUTATION_KEY },
    select: ({ mutationId, state }) => ({
      id: mutationId,
      status: state.status,
      error: state.error,
      notes: (state.data ?? []) as string[],
      tracked: state.variables as TrackedRun,
    }),
  });
  return runs.map(({ id, status, error, notes, tracked }) => {
    const dismiss = (
      <Button size="sm" onClick={() => forgetRun(id)}>
        {t("dismiss")}
      </Button>
    );
    if (status === "pending") return <Alert key={id} title={tracked.pending} action={<Spinner />} />;
    if (error) return <Problem key={id} error={error} action={dismiss} />;
    if (!notes.length) return null;
    return (
      <Alert key={id} tone="success" title={tracked.done} action={dismiss}>
        {notes.map((note) => (
          <p key={note}>
            <InlineCode text={note} />
          </p>
        ))}
      </Alert>
    );
  });
}

function forgetRun(id: number): void {
  const cache = queryClient.getMutationCache();
  const mutation = cache.find({ predicate: ({ mutationId }) => mutationId === id });
  if (mutation) cache.remove(mutation);
}
