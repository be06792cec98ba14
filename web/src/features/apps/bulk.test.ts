import { expect, test } from "vitest";
import { forEachLimited, resolveAction } from "./bulk";

test.each([
  ["run", "stopped", 3, "start"],
  ["run", "idle", 0, "deploy"],
  ["run", "running", 3, null],
  ["stop", "stopped", 3, null],
  ["stop", "deploying", 0, "stop"],
  ["restart", "degraded", 3, "restart"],
  ["delete", "idle", 0, "delete"],
] as const)("%s on an application that is %s", (action, status, revision, expected) => {
  expect(resolveAction(action, { status, revision, components: [] })).toBe(expected);
});

test("each item is handled once, and never more at a time than the limit", async () => {
  const handled: number[] = [];
  let open = 0;
  let peak = 0;
  await forEachLimited([1, 2, 3, 4, 5], 2, async (item) => {
    peak = Math.max(peak, ++open);
    await Promise.resolve();
    handled.push(item);
    open--;
  });
  expect(handled).toEqual([1, 2, 3, 4, 5]);
  expect(peak).toBe(2);
});
