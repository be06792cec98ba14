import { ApiError, CONNECTION_FAILED, toProblem } from "@/api/errors";
import { END_OF_STREAM, streamEvents } from "@/api/sse";

/** What a model has answered so far. `isTruncated` means that it has reached a limit on its length. */
export interface Answer {
  text: string;
  reasoning: string;
  isTruncated: boolean;
  usage?: { prompt_tokens: number; completion_tokens?: number };
}

/** The fields of OpenAI's `chat.completion.chunk` that are shown. Engines have two names for the reasoning. */
interface Chunk {
  choices?: {
    delta?: Partial<Record<"content" | "refusal" | "reasoning" | "reasoning_content", string | null>>;
    finish_reason?: string | null;
  }[];
  usage?: Answer["usage"] | null;
  error?: unknown;
}

export const NO_ANSWER: Answer = { text: "", reasoning: "", isTruncated: false };

/**
 * Send a prompt to a model, and yield its answer as it grows. Aborting `signal` cancels the generation.
 *
 * @throws ApiError if the request is refused or the stream breaks.
 */
export async function* streamAnswer(model: string, prompt: string, signal: AbortSignal): AsyncGenerator<Answer> {
  const messages = [{ role: "user", content: prompt }];
  const body = { model, messages, stream: true, stream_options: { include_usage: true } };
  let answer = NO_ANSWER;
  let isComplete = false;
  for await (const { event, data } of streamEvents<Chunk>("/v1/chat/completions", { signal, body })) {
    // Leaving the loop would close the connection, and the node would take that for a cancellation.
    isComplete ||= event === END_OF_STREAM;
    if (isComplete) continue;
    if (data.error) throw new ApiError(toProblem(data));
    const { delta, finish_reason } = data.choices?.[0] ?? {};
    answer = {
      text: answer.text + (delta?.content ?? delta?.refusal ?? ""),
      reasoning: answer.reasoning + (delta?.reasoning ?? delta?.reasoning_content ?? ""),
      isTruncated: answer.isTruncated || finish_reason === "length",
      usage: data.usage ?? answer.usage,
    };
    yield answer;
  }
  if (!isComplete && !signal.aborted)
    throw new ApiError({ code: CONNECTION_FAILED, detail: "The connection was lost.", where: location.host });
}
