import createClient from "openapi-fetch";
import { retry } from "@/lib/retry";
import { ApiError, CONNECTION_FAILED, REQUEST_INTERRUPTED, readError } from "./errors";
import type { paths } from "./schema";

/** The routes that change nothing, and use POST only because they take a body. */
const READ_ONLY_POSTS =
  /^\/api\/v1\/(connection-tests|moves\/plan|refs|replay|simulations|task-templates\/[^/]+\/render|temporal\/link|apps\/[^/]+\/(draft|env\/parse|export|plan))$/;

/**
 * Send a request as it is. A read is retried after a network error; a change is not, because the node may have it.
 *
 * @throws ApiError if the node does not respond or responds with an error.
 */
export async function send(request: Request): Promise<Response> {
  const isRead = request.method === "GET" || READ_ONLY_POSTS.test(new URL(request.url).pathname);
  const response = await retry(
    () => fetch(request.clone(), { signal: request.signal }),
    () => isRead && !request.signal.aborted,
  ).catch((error: unknown) => {
    if (request.signal.aborted) throw error;
    const code = isRead ? CONNECTION_FAILED : REQUEST_INTERRUPTED;
    throw new ApiError({ code, detail: "The node did not respond.", where: location.host });
  });
  if (response.ok) return response;
  throw await readError(response);
}

/** The typed client for requests without the stored token, such as those that sign in. Its methods throw `ApiError`. */
export const publicApi = createClient<paths>({ fetch: send });

/** Return the body of a response: `unwrap(api.GET("/api/v1/node"))`. */
export async function unwrap<T>(response: Promise<{ data?: T }>): Promise<T> {
  return (await response).data as T;
}
