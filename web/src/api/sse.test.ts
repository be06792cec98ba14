import { expect, test } from "vitest";
import { parseEvents } from "./sse";

const STREAM = ': ping\n\nevent: line\nid: 7\ndata: {"text": "data: a"}\n\ndata:[1,\r\ndata: 2]\r\n\r\n';

test("parses the same events wherever the stream is split", () => {
  for (let split = 0; split <= STREAM.length; split++) {
    const first = parseEvents(STREAM.slice(0, split));
    const second = parseEvents(first.rest + STREAM.slice(split));
    expect([...first.events, ...second.events]).toEqual([
      { event: "line", id: "7", data: { text: "data: a" } },
      { event: "message", id: undefined, data: [1, 2] },
    ]);
    expect(second.rest).toBe("");
  }
});
