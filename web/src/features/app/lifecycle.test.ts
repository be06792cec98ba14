import { expect, test } from "vitest";
import { formatCliCommand } from "@/lib/cli";
import { getEventTone } from "./events";
import { getCliArguments, isActive } from "./lifecycle";

test("a command has only the options of its action", () => {
  const options = { component: "web", fetch: false, deleteData: true };
  const actions = ["deploy", "start", "stop", "restart", "delete"] as const;
  expect(actions.map((action) => formatCliCommand(getCliArguments(action, "shop", options)))).toEqual([
    "iarnet deploy shop --no-fetch",
    "iarnet apps start shop",
    "iarnet apps stop shop",
    "iarnet apps restart shop -c web",
    "iarnet apps rm shop --delete-data",
  ]);
  expect(formatCliCommand(getCliArguments("delete", "shop"))).toBe("iarnet apps rm shop");
});

test("a failed application can be stopped only if instances are left", () => {
  expect(isActive({ status: "failed", revision: 0, components: [{ instances: [{}] }] })).toBe(true);
  expect(isActive({ status: "failed", revision: 0, components: [{ instances: [] }] })).toBe(false);
});

test("an event's color follows whole words of its kind", () => {
  expect(["instance.unhealthy", "instance.healthy", "app.adopted"].map(getEventTone)).toEqual([
    "danger",
    "success",
    "neutral",
  ]);
});
