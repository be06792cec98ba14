import { useMutation, useMutationState } from "@tanstack/react-query";
import type { Schemas } from "@/api/client";
import { CONNECTION_FAILED, toProblem } from "@/api/errors";
import { queryClient } from "@/api/queries";
import { waitForRun } from "@/api/runs";
import { Button } from "./Button";
import { InlineCode } from "./InlineCode";
import { useT } from "./locales";
import { Alert, Problem } from "./Problem";
import { Spinner } from "./States";
import { toast } from "./toast";

/** What a page is about: a list, or the application or resource with a name. */
type Topic = "resources" | "models" | "backups" | `name:${string}`;

/** A started run, and what to say while it runs, once it has succeeded, and if it fails. */
interface TrackedRun {
  run: Schemas["RunAccepted"];
  /** The action and its object, such as `create orders`. A success ends the failures that have the same goal. */
  goal: string;
  /** The pages that show the run. */
  topics: readonly Topic[];
  pending: string;
  done: string;
  failed: string;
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
    onSuccess(notes, { goal, done }) {
      forgetFailures(goal);
      if (!notes.length) toast.success(done);
    },
  }).mutate;
}

/** Remove the notices of the failed runs with a goal, because it has been reached. */
export function forgetFailures(goal: string): void {
  const cache = queryClient.getMutationCache();
  for (const mutation of cache.findAll({ mutationKey: MUTATION_KEY, status: "error" })) {
    if ((mutation.state.variables as TrackedRun).goal === goal) cache.remove(mutation);
  }
}

/** Show this browser tab's runs on a topic. A failure stays until it is dismissed or its goal is reached. */
export function RunNotices({ topic }: { topic: Topic }) {
  const t = useT();
  const runs = useMutationState({
    filters: { mutationKey: MUTATION_KEY },
    select: ({ mutationId, state }) => ({
      id: mutationId,
      status: state.status,
      error: state.error,
      notes: (state.data ?? []) as string[],
      tracked: state.variables as TrackedRun | undefined,
    }),
  });
  return runs.map(({ id, status, error, notes, tracked }) => {
    if (!tracked?.topics.includes(topic)) return null;
    const dismiss = (
      <Button size="sm" onClick={() => forgetRun(id)}>
        {t("dismiss")}
      </Button>
    );
    if (status === "pending") return <Alert key={id} title={tracked.pending} action={<Spinner />} />;
    if (error) return <Problem key={id} title={tracked.failed} error={error} action={dismiss} />;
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
