import { expect, test } from "vitest";
import { searchCommands } from "./search";

const COMMANDS = [
  { label: "workshop" },
  { label: "shop-admin" },
  { label: "shop" },
  { label: "日志", detail: "shop-admin", keywords: "logs" },
  { label: "日志", detail: "shop", keywords: "logs" },
];

const find = (search: string) => searchCommands(COMMANDS, search).map((command) => COMMANDS.indexOf(command));

test("ranks exact names before prefixes and other matches", () => {
  expect(find("SHOP")).toEqual([2, 4, 1, 3, 0]);
});

test("requires every word, in any order and language", () => {
  expect(find("logs shop")).toEqual([4, 3]);
  expect(find("admin 日志")).toEqual([3]);
  expect(find("shop .*")).toEqual([]);
});

test("keeps the order without a search", () => {
  expect(find("  ")).toEqual([0, 1, 2, 3, 4]);
});
