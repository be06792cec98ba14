import type { components } from "./schema";

export type ProblemDetails = components["schemas"]["ProblemDetails"];

/** An error with a code, a location and a next step. `status` is 0 if the node did not respond. */
export class ApiError extends Error {
  readonly problem: ProblemDetails;
  readonly code: string;
  readonly status: number;

  constructor(problem: Partial<ProblemDetails> & Pick<ProblemDetails, "code" | "detail">) {
    super(problem.detail);
    this.problem = { type: "", title: "", status: 0, hint: "", where: "", component: "", log: [], ...problem };
    this.code = problem.code;
    this.status = this.problem.status;
  }
}

/** Code of the error that is thrown when a read gets no response. */
export const CONNECTION_FAILED = "ConnectionFailed";

/** Code of the error that is thrown when a change gets no response. The node may or may not have applied it. */
export const REQUEST_INTERRUPTED = "RequestInterrupted";

/** Convert a thrown value, a problem document, a stored failure or an error of OpenAI's API to problem details. */
export function toProblem(error: unknown): ProblemDetails {
  if (error instanceof ApiError) return error.problem;
  if (typeof error === "object" && error !== null && "code" in error && typeof error.code === "string") {
    const fields = error as Partial<ProblemDetails> & { message?: string };
    return new ApiError({ ...fields, code: error.code, detail: fields.detail ?? fields.message ?? "" }).problem;
  }
  if (isOpenAiError(error)) {
    const { code, message, param } = error.error;
    // A rejected token is recognized by its location, and then renewed.
    const where = code === "invalid_api_key" ? "Authorization" : (param ?? "");
    return new ApiError({ code: typeof code === "string" ? code : "ServiceError", detail: message, where }).problem;
  }
  return new ApiError({ code: "ConsoleError", detail: error instanceof Error ? error.message : String(error) }).problem;
}

/** Convert an error response to an `ApiError`, even if a proxy sent it without a problem document. */
export async function readError(response: Response): Promise<ApiError> {
  const body: unknown = await response.json().catch(() => null);
  if (typeof body === "object" && body !== null && "code" in body) return new ApiError(toProblem(body));
  const { status, statusText } = response;
  if (isOpenAiError(body)) return new ApiError({ ...toProblem(body), status });
  return new ApiError({ code: "HttpError", status, detail: `HTTP ${status} ${statusText}`.trim() });
}

function isOpenAiError(body: unknown): body is { error: { message: string; code?: unknown; param?: string | null } } {
  return typeof (body as { error?: { message?: unknown } } | null | undefined)?.error?.message === "string";
}
