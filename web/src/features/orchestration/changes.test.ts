import { expect, test } from "vitest";
import {
  connect,
  disconnect,
  dropUnchanged,
  findCycle,
  findFreeName,
  isSettled,
  isValidName,
  removeComponent,
} from "./changes";

const WEB_API = { from: "web", to: "api", type: "http", condition: "healthy", env: null } as const;
const EDGES = [WEB_API, { from: "api", to: "db" }];

test("finds the cycle that an edge would close", () => {
  expect(findCycle(EDGES, { from: "db", to: "web" })).toEqual(["db", "web", "api", "db"]);
  expect(findCycle(EDGES, { from: "db", to: "db" })).toEqual(["db", "db"]);
  expect(findCycle(EDGES, { from: "web", to: "db" })).toBeUndefined();
});

test("overrides a dependency only where it differs from the analysis", () => {
  expect(connect([WEB_API], WEB_API, "healthy")).toEqual({ "web.needs.api": "" });
  expect(connect([WEB_API], WEB_API, "started")).toEqual({ "web.needs.api": "started" });
  expect(disconnect([WEB_API], WEB_API)).toEqual({ "web.needs.api": "none" });
  expect(disconnect([], WEB_API)).toEqual({ "web.needs.api": "" });
});

test("removes an added component together with all overrides that name it", () => {
  const values = { "db.add": "postgres:15", "api.needs.db": "healthy", "db-2.add": "redis:7" };
  const overrides = { values, secrets: { "db.env.KEY": "key" } };
  expect(removeComponent(overrides, "db")).toEqual({ "db.add": "", "api.needs.db": "", "db.env.KEY": "" });
  expect(removeComponent(overrides, "api")).toEqual({ "api.remove": "true" });
});

test("drops changes that have no effect", () => {
  const stored = { values: { "a.cpu": "1", "a.user": "1" }, secrets: { "a.env.KEY": "key" } };
  const changes = { "a.cpu": "1", "a.user": "", "b.add": "", "a.env.KEY": "" };
  expect(dropUnchanged(changes, stored)).toEqual({ "a.user": "", "a.env.KEY": "" });
});

test("validates and numbers names", () => {
  expect(["db", "a-1", "", "Db", "-a", "a.b", "a".repeat(41)].filter(isValidName)).toEqual(["db", "a-1"]);
  expect(findFreeName("redis", ["redis", "redis-2"])).toBe("redis-3");
});

test.each([
  ["old", "succeeded", false],
  ["own", "running", false],
  ["own", "rolled-back", false],
  ["own", "succeeded", true],
  ["later", "running", true],
])("settles submitted changes when the %s deployment is %s: %s", (run_id, status, settled) => {
  expect(isSettled({ run: "own", previous: "old" }, { run_id, status })).toBe(settled);
});
