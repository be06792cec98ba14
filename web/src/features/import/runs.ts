import type { Schemas } from "@/api/client";
import { ApiError, CONNECTION_FAILED, toProblem } from "@/api/errors";
import { streamEvents } from "@/api/sse";

/**
 * Wait for the end of a run.
 *
 * @throws ApiError if the run fails or the connection is lost.
 */
export async function waitForRun(workflow: string, run: string, signal = new AbortController().signal): Promise<true> {
  const path = `/api/v1/runs/${encodeURIComponent(workflow)}/${encodeURIComponent(run)}/events`;
  for await (const { event, data } of streamEvents<{ progress: Schemas["DeploymentProgress"] }>(path, { signal })) {
    if (event !== "done") continue;
    const { status, failure } = data.progress;
    if (status === "succeeded") return true;
    throw new ApiError(toProblem(failure ?? { code: "Cancelled", message: `The run ended as ${status}.` }));
  }
  throw new ApiError({ code: CONNECTION_FAILED, detail: "The connection was lost.", where: location.host });
}
