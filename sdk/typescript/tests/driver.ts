// Runs one client call for `tests/e2e/api/test_sdks.py`, which describes the arguments and the output.
import { Client, IarnetError } from "@iarnet/client";

const [url = "", token = "", reconnectS, command, first = "", second = ""] = process.argv.slice(2);
const emit = (value: unknown) => console.log(JSON.stringify(value));

try {
  const client = new Client({ url, token, reconnectMs: Number(reconnectS) * 1000 });
  if (command === "delete-app") {
    await client.api.DELETE("/api/v1/apps/{app}", { params: { path: { app: first } } });
  } else if (command === "create-app") {
    const params = { header: { "Idempotency-Key": second } };
    emit((await client.api.POST("/api/v1/apps", { params, body: { url: first } })).data?.run_id);
  } else if (command === "wait-run") {
    emit((await client.waitForRun({ workflow_id: first, run_id: second })).status);
  } else if (command === "wait-task") {
    const task = await client.waitForTask(first, { signal: AbortSignal.timeout(Number(second) * 1000) });
    emit([task.state, task.exit_code]);
  } else {
    const lines = command === "logs" ? client.followLogs(first, { tail: 5 }) : client.followTaskLogs(first);
    for await (const line of lines) emit(line.text);
  }
} catch (error) {
  if (error instanceof IarnetError) {
    const { code, message, where, hint, status } = error;
    emit({ code, message, where, hint, status });
  } else if (error instanceof Error && error.name === "TimeoutError") emit("timeout");
  else throw error;
}
