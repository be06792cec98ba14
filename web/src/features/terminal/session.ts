import type { Terminal } from "@xterm/xterm";
import { CONNECTION_FAILED } from "@/api/errors";
import { openSocket } from "@/api/socket";

// The channels of `iarnet/runtime/exec_protocol.py`.
const [STDIN, STDOUT, STDERR, STATUS, RESIZE] = [0, 1, 2, 3, 4];
// A WebSocket can't slow down its sender, so output that the terminal can't keep up with is skipped.
const MAX_UNWRITTEN_BYTES = 4_000_000;

/** The command to run, and where. */
export interface ExecTarget {
  /** The path of an exec route. */
  path: string;
  /** The route's first message. */
  request: { command: readonly string[]; instance?: string };
}

export type SessionStatus =
  | { state: "idle" | "connecting" | "connected" | "closed" }
  | { state: "exited"; code: number }
  | { state: "failed"; error: unknown };

/** Run a command with `terminal` as its TTY. Return a function that disconnects without reporting a status. */
export function attachSession(terminal: Terminal, target: ExecTarget, report: (status: SessionStatus) => void) {
  const socket = openSocket(target.path);
  const encoder = new TextEncoder();
  let unwritten = 0;

  function send(channel: number, data: Uint8Array) {
    const frame = new Uint8Array(data.length + 1).fill(channel, 0, 1);
    frame.set(data, 1);
    if (socket.readyState === WebSocket.OPEN) socket.send(frame);
  }
  const sendSize = () => send(RESIZE, encoder.encode(JSON.stringify({ Width: terminal.cols, Height: terminal.rows })));
  const listeners = [
    terminal.onData((text) => send(STDIN, encoder.encode(text))),
    terminal.onBinary((text) =>
      send(
        STDIN,
        Uint8Array.from(text, (character) => character.charCodeAt(0)),
      ),
    ),
    terminal.onResize(sendSize),
  ];
  function detach() {
    for (const listener of listeners) listener.dispose();
    socket.onopen = socket.onmessage = socket.onclose = null;
    socket.close();
  }
  function end(status: SessionStatus) {
    detach();
    report(status);
  }

  socket.onopen = () => {
    socket.send(JSON.stringify({ ...target.request, reads: true, terminal: true }));
    sendSize();
    report({ state: "connected" });
  };
  socket.onmessage = (event: MessageEvent<ArrayBuffer>) => {
    const frame = new Uint8Array(event.data);
    const [channel, data] = [frame[0], frame.subarray(1)];
    if (channel === STATUS) {
      const status = JSON.parse(new TextDecoder().decode(data));
      end("exit_code" in status ? { state: "exited", code: status.exit_code } : { state: "failed", error: status });
    } else if ((channel === STDOUT || channel === STDERR) && unwritten < MAX_UNWRITTEN_BYTES) {
      unwritten += data.length;
      terminal.write(data, () => {
        unwritten -= data.length;
      });
    }
  };
  socket.onclose = () => end({ state: "failed", error: { code: CONNECTION_FAILED, where: location.host } });
  return detach;
}
