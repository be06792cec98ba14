import type { KnownErrorCode } from "./generated/error-codes.js";

/** A stable error code. A newer node may send one that this package does not list. */
export type ErrorCode = KnownErrorCode | (string & {});

/** A problem document, which has `detail`, or the failure of a run, which has `message`. */
export interface ErrorDetails {
  code: ErrorCode;
  detail?: string;
  message?: string;
  where?: string;
  hint?: string;
  status?: number;
  component?: string;
  log?: string[];
}

/** An error of a node, or of the connection to it. */
export class IarnetError extends Error {
  override readonly name = "IarnetError";
  readonly code: ErrorCode;
  /** The location of the problem, such as a field, a file or an address. */
  readonly where: string;
  /** What to do next. */
  readonly hint: string;
  /** The HTTP status, or 0 if the error is not that of a response. */
  readonly status: number;
  readonly component: string;
  /** The last lines of relevant output. */
  readonly log: string[];

  constructor(details: ErrorDetails, options?: ErrorOptions) {
    super(details.detail ?? details.message, options);
    this.code = details.code;
    this.where = details.where ?? "";
    this.hint = details.hint ?? "";
    this.status = details.status ?? 0;
    this.component = details.component ?? "";
    this.log = details.log ?? [];
  }
}

/** Return the error for a connection that failed, timed out or broke. */
export function createUnreachableError(where: string, cause: unknown, status = 0): IarnetError {
  // Node.js reports every failure as "fetch failed", with the reason as its cause.
  const reason = cause instanceof Error && cause.cause instanceof Error ? cause.cause : cause;
  const message = `The node is unreachable: ${reason instanceof Error ? reason.message : reason}`;
  const hint = "Check the URL, and that the node is running.";
  return new IarnetError({ code: "NodeUnreachable", message, where, hint, status }, { cause });
}
