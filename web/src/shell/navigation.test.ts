import { expect, test } from "vitest";
import { pages } from "@/routes";
import { findEntry } from "./navigation";

test("every page belongs to a section, except the wizard and the redirect", () => {
  expect(pages.map(({ path = "" }) => `/${path}`).filter((path) => !findEntry(path))).toEqual(["/import", "/temporal"]);
});

test("the longest path decides", () => {
  expect(findEntry("/gpus")?.name).toBe("gpus");
  expect(findEntry("/gpus/claims/new")?.name).toBe("claims");
});
