import { expect, test } from "vitest";
import { findStep } from "./commands";

const CONTEXT = { app: "shop", component: "web" };

test.each([
  ["iarnet retry", { action: "retry", app: "shop", rest: "" }],
  ["iarnet retry APP --set COMPONENT.cpu=1", { app: "shop", rest: "--set web.cpu=1" }],
  ["iarnet apps stop blog", { action: "stop", app: "blog" }],
  ["iarnet env set -a blog KEY=VALUE", { path: "/apps/blog/variables", rest: "KEY=VALUE" }],
  ["iarnet admin registries set ghcr.io", { path: "/registries", rest: "ghcr.io" }],
])("%s has an equivalent", (line, step) => {
  expect(findStep(line, CONTEXT)).toMatchObject(step);
});

test.each([
  "iarnet.yaml",
  "iarnet doctor",
  "iarnet deployments why shop",
  "iarnet deploy shop --pull",
  "iarnet deploy https://example.org/shop.git",
  "iarnet apps restart shop -c web",
  "iarnet retry shop --orphan-volumes",
  "iarnet retry shop --set web.cpu=",
])("%s stays a command", (line) => {
  expect(findStep(line, CONTEXT)).toBeUndefined();
});

test("a command needs an application outside an application's pages", () => {
  expect(findStep("iarnet retry", {})).toBeUndefined();
});
