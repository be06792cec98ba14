import { expect, test } from "vitest";
import { formatSetOptions, getInitialValues, type Settings, selectChanges } from "./settings";

const SETTINGS = {
  memory: { type: "size", default: "256Mi" },
  shards: { type: "integer", default: 0 },
  durable: { type: "boolean", default: null },
} as unknown as Settings;

test("a new resource names only the settings that are changed or have no default", () => {
  const initial = getInitialValues(SETTINGS);
  expect(initial).toEqual({ memory: "256Mi", shards: "0", durable: "false" });
  expect(formatSetOptions(selectChanges(SETTINGS, { ...initial, shards: "2" })).join(" ")).toBe(
    "--set shards=2 --set durable=false",
  );
});

test("returning to a default is a change of an existing resource", () => {
  const config = { memory: "1Gi", shards: 0, durable: false };
  const values = { ...getInitialValues(SETTINGS, config), memory: "256Mi" };
  expect(selectChanges(SETTINGS, values, config)).toEqual({ memory: "256Mi" });
});
