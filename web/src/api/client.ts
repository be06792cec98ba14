import createClient from "openapi-fetch";
import { selectedProject } from "./caller";
import { ApiError } from "./errors";
import { renew, renewIfDue } from "./renewal";
import type { components, paths } from "./schema";
import { forgetTokens, getSession, getSignInId, token } from "./token";
import { send } from "./transport";

export { unwrap } from "./transport";

/** The API's models by name: `Schemas["AppView"]`. */
export type Schemas = components["schemas"];

const PROJECT_HEADER = "X-IARNet-Project";

/** Pass this as a request's `headers` to ignore the selected project. */
export const IN_ALL_PROJECTS = { [PROJECT_HEADER]: "*" };

/**
 * Send a request with the token and the selected project. A rejected token is renewed, or else signs the user out.
 *
 * @throws ApiError if the node does not respond or responds with an error.
 */
export async function fetchWithToken(input: Request | string, init?: RequestInit): Promise<Response> {
  const request = new Request(input, init);
  const project = selectedProject.get();
  if (request.headers.has(PROJECT_HEADER)) request.headers.delete(PROJECT_HEADER);
  else if (project) request.headers.set(PROJECT_HEADER, project);
  const signInId = getSignInId();
  await renewIfDue();
  for (let isRepeat = false; ; isRepeat = true) {
    const sent = token.get();
    if (!sent || getSignInId() !== signInId)
      throw new ApiError({ code: "Unauthorized", status: 401, detail: "You have been signed out." });
    request.headers.set("Authorization", `Bearer ${sent}`);
    try {
      return await send(request);
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 401 && error.problem.where === "Authorization")) throw error;
      if (isRepeat || !getSession()) {
        if (token.get() === sent) forgetTokens(getSession() ? "expired" : "rejected");
        throw error;
      }
      // The node rejects a token before it runs the route, so even a change can be repeated.
      if (token.get() === sent) await renew();
    }
  }
}

/** The typed API client. Its methods throw `ApiError`. */
export const api = createClient<paths>({ fetch: fetchWithToken });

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
