import { api, IN_ALL_PROJECTS, type Schemas, unwrap } from "@/api/client";
import { CONNECTION_FAILED, toProblem } from "@/api/errors";
import { type Move, selectMove } from "./queries";

type DrainState = "running" | "succeeded" | "failed";

/** The state of each application whose move has started. */
export type DrainStates = Partial<Record<string, DrainState>>;

const POLL_INTERVAL_MS = 1000;

/**
 * Run the moves of a drain one at a time, like `iarnet providers drain`. Once `signal` aborts, none is started.
 *
 * @throws The error or the failure of the first move that does not succeed.
 */
export async function runMoves(
  moves: readonly Schemas["DrainMove"][],
  signal: AbortSignal,
  onChange: (app: string, state: DrainState) => void,
): Promise<void> {
  for (const { app, plan } of moves) {
    signal.throwIfAborted();
    onChange(app, "running");
    try {
      const body = { app, components: plan.components, to: plan.target };
      const { move } = await unwrap(api.POST("/api/v1/moves", { body, headers: IN_ALL_PROJECTS }));
      await waitForMove(move, signal);
    } catch (error) {
      onChange(app, "failed");
      throw error;
    }
    onChange(app, "succeeded");
  }
}

async function waitForMove(started: Move, signal: AbortSignal): Promise<void> {
  let move = started;
  while (move.status === "running") {
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
    const options = { ...selectMove(move), headers: IN_ALL_PROJECTS, signal };
    try {
      move = await unwrap(api.GET("/api/v1/moves/{app}/{move_id}", options));
    } catch (error) {
      if (toProblem(error).code !== CONNECTION_FAILED) throw error;
    }
  }
  if (move.status === "failed" || move.status === "cancelled")
    throw move.failure ?? { code: "Cancelled", message: `The move ended as ${move.status}.`, where: move.app };
}
