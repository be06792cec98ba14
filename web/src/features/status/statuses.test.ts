import { expect, test } from "vitest";
import { countStatuses, filterStatuses } from "./statuses";

const apps = [
  { id: "shop", name: "Web Shop", status: "running" as const, instances: 3, runningOn: ["local", "rack-2"] },
  { id: "blog", name: "blog", status: "warning" as const, instances: 1, runningOn: ["local"] },
  { id: "wiki", name: "wiki", status: "stopped" as const, instances: 0, runningOn: [] },
];

test("counts applications, instances and distinct nodes", () => {
  expect(countStatuses(apps)).toEqual({ running: 1, warning: 1, error: 0, stopped: 1, instances: 4, nodes: 2 });
});

test.each([
  [" WEB", "", ["shop"]],
  ["local", "warning", ["blog"]],
  ["", "", ["shop", "blog", "wiki"]],
])("filters by %j and %j", (search, status, expected) => {
  expect(filterStatuses(apps, { search, status }).map(({ id }) => id)).toEqual(expected);
});
