import { expect, test } from "vitest";
import { isLeaseFree } from "./renewal";

const session = { id: "a", refreshToken: "secret", generation: 2, renewAt: 0 };

test("the first tab takes the lease of a generation", () => {
  expect(isLeaseFree(undefined, session, 100)).toBe(true);
  expect(isLeaseFree({ id: "a", generation: 1, until: 200 }, session, 100)).toBe(true);
  expect(isLeaseFree({ id: "earlier", generation: 9, until: 200 }, session, 100)).toBe(true);
});

test("other tabs wait until the lease has ended", () => {
  expect(isLeaseFree({ id: "a", generation: 2, until: 200 }, session, 100)).toBe(false);
  expect(isLeaseFree({ id: "a", generation: 2, until: 200 }, session, 200)).toBe(true);
});

test("a tab with outdated tokens never uses them", () => {
  expect(isLeaseFree({ id: "a", generation: 3, until: 0 }, session, 100)).toBe(false);
});
