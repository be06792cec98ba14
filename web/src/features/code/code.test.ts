import { describe, expect, test } from "vitest";
import { normalizeText, restoreText } from "./lineEndings";
import { buildTree, checkNewPath, formatPath, handleTreeKey, listRows } from "./tree";

describe("line endings", () => {
  test.each(["", "a", "a\nb\n", "\ufeffa\r\nb\r\n", "a\rb", "a\r\n\n\r\nb\n\r"])("%j is unchanged", (text) => {
    expect(restoreText(normalizeText(text), text)).toBe(text);
  });

  test("new lines follow the file", () => {
    expect(restoreText("a\nnew\nb\n", "\ufeffa\r\nb\r\n")).toBe("\ufeffa\r\nnew\r\nb\r\n");
  });

  test("untouched lines of a mixed file keep their endings", () => {
    expect(restoreText("a\nx\nc\ny\nz\ne\n", "a\nb\r\nc\nd\r\ne\r\n")).toBe("a\nx\r\nc\ny\r\nz\r\ne\r\n");
    expect(restoreText("b\nc", "a\r\nb\nc")).toBe("b\nc");
  });
});

describe("tree", () => {
  const tree = buildTree(["a10", "a2", "web/src/x", "web/y", "__proto__/z"]);
  const rows = listRows(tree, (path) => path === "web");

  test("lists directories first and hides collapsed ones", () => {
    expect(rows.map((row) => row.path)).toEqual(["__proto__", "web", "web/src", "web/y", "a2", "a10"]);
    expect(rows[3]).toMatchObject({ name: "y", depth: 1, position: 2, siblings: 2 });
  });

  test.each([
    [1, "ArrowRight", { index: 2 }],
    [2, "ArrowRight", { index: 2, activate: true }],
    [1, "ArrowLeft", { index: 1, activate: true }],
    [3, "ArrowLeft", { index: 1 }],
    [5, "ArrowDown", { index: 5 }],
    [5, "w", { index: 1 }],
    [0, "Tab", null],
  ])("row %i with %s", (index, key, expected) => {
    expect(handleTreeKey(rows, index, key)).toEqual(expected);
  });

  test("checks new paths", () => {
    const check = (path: string) => checkNewPath(path, ["web/y"]);
    expect(new Set(["", "/a", "../a", "a/.GIT/b", "a\\b"].map(check))).toEqual(new Set(["invalidPath"]));
    expect(["web", "web/y", "web/y/z", "web/z"].map(check)).toEqual(["pathExists", "pathExists", "pathExists", null]);
  });

  test("shows characters that reorder a name", () => {
    expect(formatPath("a\u202etxt.sh\n")).toBe("a\ufffdtxt.sh\ufffd");
  });
});
