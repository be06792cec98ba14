import createClient from "openapi-fetch";
import { retry } from "@/lib/retry";
import { ApiError, CONNECTION_FAILED, REQUEST_INTERRUPTED, readError } from "./errors";
import type { components, paths } from "./schema";
import { token, tokenRejected } from "./token";

/** The API's models by name: `Schemas["AppView"]`. */
export type Schemas = components["schemas"];

/** The routes that change nothing, and use POST only because they take a body. */
const READ_ONLY_POSTS =
  /^\/api\/v1\/(connection-tests|refs|replay|simulations|task-templates\/[^/]+\/render|apps\/[^/]+\/(draft|export|plan))$/;

/**
 * Send a request with the token. A rejected token signs the user out.
 *
 * A read is retried after a network error. A change is not, because the node may have received it.
 *
 * @throws ApiError if the node does not respond or responds with an error.
 */
export async function fetchWithToken(input: Request | string, init?: RequestInit): Promise<Response> {
  const request = new Request(input, init);
  if (!request.headers.has("Authorization")) request.headers.set("Authorization", `Bearer ${token.get()}`);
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
  const error = await readError(response);
  const isCurrentToken = request.headers.get("Authorization") === `Bearer ${token.get()}`;
  if (error.status === 401 && error.problem.where === "Authorization" && isCurrentToken && token.get()) {
    tokenRejected.set(true);
    token.set(null);
  }
  throw error;
}

/** The typed API client. Its methods throw `ApiError`. */
export const api = createClient<paths>({ fetch: fetchWithToken });

/** Return the body of a response: `unwrap(api.GET("/api/v1/node"))`. */
export async function unwrap<T>(response: Promise<{ data?: T }>): Promise<T> {
  return (await response).data as T;
}

/** Build a path with a query string. Empty values are skipped, and arrays repeat the parameter. */
export function withQuery(path: string, query: Query = {}): string {
  const params = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    for (const item of [value].flat()) {
      if (item !== undefined && item !== null && item !== "") params.append(name, String(item));
    }
  }
  return params.size ? `${path}?${params}` : path;
}

export type Query = Record<string, string | number | boolean | readonly string[] | null | undefined>;
