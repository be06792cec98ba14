import { describe, expect, test } from "vitest";

import { parseAnsi } from "./ansi";
import { LogCursors } from "./cursors";
import { appendLines, formatLogFile, MAX_LINE_LENGTH, MAX_LINES, toLogLine, toLogLines } from "./lines";
import { compileSearch, findMatches, splitSegments } from "./search";

describe("parseAnsi", () => {
  test.each([
    ["link", "\x1b]8;;https://evil.invalid\x1b\\click\x1b]8;;\x1b\\", "click"],
    ["clipboard", "a\x1b]52;c;ZXZpbA==\x07b", "ab"],
    ["cursor", "a\x1b[2J\x1b[1;1H\x1b[?25l\x9b2Kb", "ab"],
    ["device control", "a\x1bP$q\x1b\\b\x1bc\x1b(0", "ab"],
    ["unfinished", "a\x1b[31", "a"],
    ["controls", "a\x00\x07\x08\x7f\u202eb\tc", "ab\tc"],
    ["carriage return", "denied\rgranted\r", "denied granted"],
    ["markup", "<b>&amp;</b>", "<b>&amp;</b>"],
  ])("drops escapes: %s", (_, raw, text) => {
    expect(parseAnsi(raw)).toEqual({ text, runs: [] });
  });

  test.each([
    ["1;31", { bold: true, color: "red" }],
    ["92", { color: "green" }],
    ["38;5;33;4", { color: "blue", underline: true }],
    ["38;2;250;240;10", { color: "yellow" }],
    ["38:2::250:0:0", { color: "red" }],
    ["48;5;1;8;7", {}],
    ["31;0", {}],
  ])("reads SGR %s", (parameters, style) => {
    expect(parseAnsi(`a\x1b[${parameters}mb`).runs).toEqual([{ start: 1, style }]);
  });

  test("bounds the styles of a line", () => {
    expect(parseAnsi("\x1b[31ma".repeat(10_000)).runs.length).toBeLessThanOrEqual(200);
  });
});

describe("lines", () => {
  test("cuts a long line", () => {
    const line = toLogLine({ text: "x".repeat(MAX_LINE_LENGTH + 5) }, 0);
    expect([line.text.length, line.omitted]).toEqual([MAX_LINE_LENGTH, 5]);
  });

  test("merges by microseconds", () => {
    const at = (seconds: string, text: string) => toLogLine({ text, time: `2026-01-31T12:00:${seconds}Z` }, 0);
    const merged = appendLines([at("00", "a"), at("00.000002", "c")], [at("00.000001", "b")]);
    expect(merged.map((line) => line.text)).toEqual(["a", "b", "c"]);
    expect(formatLogFile(merged.slice(0, 1))).toBe("2026-01-31T12:00:00.000Z a\n");
  });

  test("drops the oldest lines beyond the limits", () => {
    const many = appendLines([], toLogLines(Array.from({ length: MAX_LINES + 2 }, (_, n) => String(n))));
    expect([many.length, many[0]?.text]).toEqual([MAX_LINES, "2"]);
    const long = toLogLine({ text: "x".repeat(MAX_LINE_LENGTH) }, 0);
    expect(appendLines([], Array<typeof long>(10_000).fill(long)).length).toBe(7_500);
  });
});

describe("search", () => {
  test("finds literal text in any case", () => {
    expect(findMatches(toLogLines(["a.c(", "abc(", "A.C("]), compileSearch("a.c("))).toEqual([0, 2]);
  });

  test("highlights a match across styles", () => {
    const segments = splitSegments(toLogLine({ text: "an \x1b[31merr\x1b[0mor" }, 0), compileSearch("ROR"));
    expect(segments.map(({ text, style, matched }) => [text, style.color, matched])).toEqual([
      ["an ", undefined, false],
      ["er", "red", false],
      ["r", "red", true],
      ["or", undefined, true],
    ]);
  });
});

test("cursors drop only the lines of earlier connections", () => {
  const cursors = new LogCursors();
  const at = (second: number) => `2026-01-31T12:00:0${second}Z`;
  const accept = (instance: string, second: number) => cursors.accept({ instance, time: at(second) });
  expect([accept("a", 2), accept("a", 1), accept("a", 2)]).toEqual([true, true, true]);
  expect(cursors.resume()).toEqual([`a@${at(2)}`]);
  expect([accept("a", 2), accept("b", 1), accept("a", 3)]).toEqual([false, true, true]);
});
