import createClient from "openapi-fetch";
import { ApiError, CONNECTION_FAILED, readError } from "./errors";
import type { components, paths } from "./schema";
import { token, tokenRejected } from "./token";

/** The API's models by name: `Schemas["AppView"]`. */
export type Schemas = components["schemas"];

/**
 * Send a request with the token. A rejected token signs the user out.
 *
 * @throws ApiError if the node does not respond or responds with an error.
 */
export async function fetchWithToken(input: Request | string, init?: RequestInit): Promise<Response> {
  const request = new Request(input, init);
  if (!request.headers.has("Authorization")) request.headers.set("Authorization", `Bearer ${token.get()}`);
  const response = await fetch(request).catch((error: unknown) => {
    if (request.signal.aborted) throw error;
    throw new ApiError({ code: CONNECTION_FAILED, detail: "The node did not respond.", where: location.host });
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
