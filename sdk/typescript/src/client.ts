import createClient, { type Client as TypedClient } from "openapi-fetch";
import { IarnetError } from "./errors.js";
import type { components, paths } from "./generated/schema.js";
import { RetryBudget, readEvents } from "./streams.js";
import { sendRequest } from "./transport.js";

const LONG_POLL_S = 10;

/** The API's models, by name. */
export type Schemas = components["schemas"];

export interface ClientOptions {
  /** The node's address, such as `http://127.0.0.1:8083`. */
  url: string;
  token: string;
  /** The project that requests select. */
  project?: string;
  /** How long a connection may be silent; 90 s by default. A quiet stream has a keep-alive message every 15 s. */
  timeoutMs?: number;
  /** How long waits and streams try to reach the node again; 60 s by default. */
  reconnectMs?: number;
}

export interface WaitOptions {
  /** Ends the wait or the stream with the signal's reason. The node continues with the work. */
  signal?: AbortSignal;
}

export interface LogOptions extends WaitOptions {
  component?: string;
  /** The number of earlier lines of each replica. */
  tail?: number;
  search?: string;
  /** Called for an instance whose output cannot be read. By default, it logs a warning. */
  onProblem?: (problem: Schemas["LogProblem"]) => void;
}

/** Return the body of a response. A failed request has already thrown, so `data` needs no check. */
export async function unwrap<T>(response: Promise<{ data?: T }>): Promise<T> {
  return (await response).data as T;
}

/** The client of one node. Every failed request throws an `IarnetError`. */
export class Client {
  /** All operations, typed by path and method. */
  readonly api: TypedClient<paths>;
  readonly #url: string;
  readonly #headers: Record<string, string>;
  readonly #send: (request: Request) => Promise<Response>;
  readonly #reconnectMs: number;

  /** Create a client without connecting. Throws `InvalidInput` if the URL or the token is malformed. */
  constructor({ url, token, project, timeoutMs = 90_000, reconnectMs = 60_000 }: ClientOptions) {
    if (!/^https?:\/\//.test(url) || !URL.canParse(url)) {
      const hint = "Use the form http://host:8083.";
      throw new IarnetError({ code: "InvalidInput", message: "Invalid node URL.", where: url, hint });
    }
    if (!token || /[^!-~]/.test(token)) {
      const hint = "Pass the token without spaces or line breaks.";
      throw new IarnetError({ code: "InvalidInput", message: "Invalid token.", where: "token", hint });
    }
    this.#url = url.replace(/\/$/, "");
    this.#headers = { Authorization: `Bearer ${token}`, ...(project && { "X-IARNet-Project": project }) };
    this.#send = (request) => sendRequest(request, timeoutMs);
    this.#reconnectMs = reconnectMs;
    this.api = createClient<paths>({ baseUrl: this.#url, headers: this.#headers, fetch: this.#send });
    this.api.use({ onRequest: ({ params }) => checkNames(Object.values(params.path ?? {})) });
  }

  /** Wait for a deployment or another run to succeed. Throws the error that it failed with, or `Cancelled`. */
  async waitForRun(
    run: Pick<Schemas["RunAccepted"], "workflow_id" | "run_id">,
    { signal }: WaitOptions = {},
  ): Promise<Schemas["DeploymentProgress"]> {
    for await (const { name, data } of this.#follow(["runs", run.workflow_id, run.run_id, "events"], {}, signal)) {
      if (name !== "done") continue;
      const { progress } = data as { progress: Schemas["DeploymentProgress"] };
      if (progress.status === "succeeded") return progress;
      const message = `The run ended with the status ${progress.status}.`;
      throw new IarnetError(progress.failure ?? { code: "Cancelled", message, where: progress.app });
    }
    throw new Error("An event stream cannot end by itself.");
  }

  /** Return a task once it has finished, even if it failed: check its `state`. */
  async waitForTask(id: string, { signal }: WaitOptions = {}): Promise<Schemas["Task"]> {
    const budget = new RetryBudget(this.#reconnectMs);
    const params = { path: { task_id: id }, query: { wait_s: LONG_POLL_S } };
    for (;;) {
      try {
        const task = await unwrap(this.api.GET("/api/v1/tasks/{task_id}", { params, signal }));
        if (task.finished_at) return task;
        budget.recordSuccess();
      } catch (error) {
        await budget.recordFailure(error);
      }
    }
  }

  /** Yield the last `tail` lines of each replica, then new ones, until the application is stopped or deleted. */
  async *followLogs(app: string, options: LogOptions = {}): AsyncGenerator<Schemas["LogEntry"], void> {
    const { component, tail, search, signal, onProblem = logProblem } = options;
    const query = { follow: true, resumable: true, component, tail, search };
    for await (const { name, data } of this.#follow(["apps", app, "logs"], query, signal)) {
      if (name === "line") yield data as Schemas["LogEntry"];
      else if (name === "problem") onProblem(data as Schemas["LogProblem"]);
      else if (name === "end") return;
    }
  }

  /** Yield a task's output from its beginning until the task has finished. */
  async *followTaskLogs(id: string, { signal }: WaitOptions = {}): AsyncGenerator<Schemas["TaskLogLine"], void> {
    for await (const { name, data } of this.#follow(["tasks", id, "logs"], { follow: true }, signal)) {
      if (name === "log") yield data as Schemas["TaskLogLine"];
      else if (name === "task" && (data as Schemas["Task"]).finished_at) return;
    }
  }

  #follow(path: string[], query: Record<string, unknown>, signal: AbortSignal | undefined) {
    checkNames(path);
    const url = new URL(`${this.#url}/api/v1/${path.map(encodeURIComponent).join("/")}`);
    for (const [name, value] of Object.entries(query)) {
      if (value !== undefined) url.searchParams.set(name, String(value));
    }
    const connect = (headers: Record<string, string>) =>
      this.#send(new Request(url, { headers: { ...this.#headers, ...headers }, signal }));
    return readEvents(connect, new RetryBudget(this.#reconnectMs), url.origin);
  }
}

/** Refuse dot segments. A URL parser resolves them, so the request would reach another operation. */
function checkNames(names: unknown[]): undefined {
  if (!names.some((name) => name === "." || name === "..")) return;
  const message = "A name cannot be `.` or `..`.";
  throw new IarnetError({ code: "InvalidInput", message, where: "path", hint: "Check the arguments." });
}

function logProblem({ instance, message }: Schemas["LogProblem"]): void {
  console.warn(`cannot read the log of ${instance}: ${message}`);
}
