import { expect, test } from "vitest";
import { type Caller, permits } from "@/api/caller";
import { pages } from "@/routes";
import { findPageAction } from "./pages";

const ada: Caller = {
  name: "ada",
  credential: "password",
  groups: [],
  actions: ["node.read"],
  projects: { vision: ["app.read", "app.deploy"], speech: ["app.read"] },
  expires_at: null,
};

test("a permission applies only in the project that grants it", () => {
  expect(permits(ada, "app.deploy", "vision")).toBe(true);
  expect(permits(ada, "app.deploy", "speech")).toBe(false);
  expect(permits(ada, "app.read", "other")).toBe(false);
  expect(permits(ada, "node.read", "other")).toBe(true);
});

test("without a project, any project suffices", () => {
  expect(permits(ada, "app.deploy", null)).toBe(true);
  expect(permits(ada, "app.delete", null)).toBe(false);
  expect(permits(null, "node.read", null)).toBe(false);
});

test("every page needs a permission", () => {
  const paths = pages.flatMap(({ path = "", children }) => children?.map((tab) => `${path}/${tab.path ?? ""}`) ?? path);
  expect(paths.filter((path) => !findPageAction(`/${path}`))).toEqual([]);
  expect(findPageAction("/tasks/new?from=task-1")).toBe("task.run");
});
