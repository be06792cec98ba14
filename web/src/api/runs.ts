import type { Schemas } from "./client";
import { ApiError, CONNECTION_FAILED, toProblem } from "./errors";
import { streamEvents } from "./sse";

interface RunEnd {
  progress: Schemas["DeploymentProgress"];
  result?: { notes?: string[] } | null;
}

/**
 * Wait for the end of a run, and return the notes of its result.
 *
 * @throws ApiError if the run fails or the connection is lost.
 */
export async function waitForRun(
  workflow: string,
  run: string,
  signal = new AbortController().signal,
): Promise<string[]> {
  const path = `/api/v1/runs/${encodeURIComponent(workflow)}/${encodeURIComponent(run)}/events`;
  for await (const { event, data } of streamEvents<RunEnd>(path, { signal })) {
    if (event !== "done") continue;
    const { status, failure } = data.progress;
    if (status === "succeeded") return data.result?.notes ?? [];
    throw new ApiError(toProblem(failure ?? { code: "Cancelled", message: `The run ended as ${status}.` }));
  }
  throw new ApiError({ code: CONNECTION_FAILED, detail: "The connection was lost.", where: location.host });
}
