import { createUnreachableError, type ErrorDetails, IarnetError } from "./errors.js";

export const GATEWAY_STATUSES = [502, 503, 504];

/**
 * Send a request and return its successful response. Any failure, also while the body is read, is an `IarnetError`,
 * unless the request's own signal aborted it. `timeoutMs` limits each silence of the connection.
 */
export async function sendRequest(request: Request, timeoutMs: number): Promise<Response> {
  const silence = new AbortController();
  const guard = async <T>(step: Promise<T>): Promise<T> => {
    const timer = setTimeout(() => silence.abort(new Error("the connection timed out")), timeoutMs);
    try {
      return await step;
    } catch (error) {
      request.signal.throwIfAborted();
      throw createUnreachableError(new URL(request.url).origin, error);
    } finally {
      clearTimeout(timer);
    }
  };
  const signal = AbortSignal.any([request.signal, silence.signal]);
  const response = await guard(fetch(request, { signal, redirect: "manual" }));
  // No operation returns HTML, but a sign-in page of a proxy does.
  if (!response.ok || hasType(response, "text/html")) throw toError(response, await guard(response.text()));
  const reader = response.body?.getReader();
  if (!reader) return response;
  const body = new ReadableStream({
    async pull(controller) {
      const { done, value } = await guard(reader.read());
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: (reason) => reader.cancel(reason),
  });
  return new Response(body, response);
}

function toError(response: Response, text: string): IarnetError {
  const { status, url: where } = response;
  const problem = hasType(response, "application/problem+json") ? parseProblem(text) : undefined;
  if (problem?.code) return new IarnetError(problem);
  if (GATEWAY_STATUSES.includes(status)) return createUnreachableError(where, `the server returned ${status}.`, status);
  const message = `The server is not an IARNet node: it returned an unexpected response with status ${status}.`;
  return new IarnetError({ code: "InvalidInput", message, where, hint: "Check the URL.", status });
}

function parseProblem(text: string): ErrorDetails | undefined {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function hasType(response: Response, type: string): boolean {
  return response.headers.get("content-type")?.startsWith(type) ?? false;
}
