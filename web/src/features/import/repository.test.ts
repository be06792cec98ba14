import { expect, test } from "vitest";
import { deriveName, getAuthority } from "./repository";

test.each([
  ["https://example.com/team/My_Shop.git", "", "my-shop"],
  ["git@example.com:shop.git", ".", "shop"],
  ["https://example.com/team/shop/", "", "shop"],
  ["https://example.com/team/all.git", "apps/Admin/", "admin"],
  [`/srv/${"a".repeat(39)}-b`, "", "a".repeat(39)],
  ["https://example.com/商店", "", ""],
])("derives a name from %s", (url, subdir, name) => {
  expect(deriveName(url, subdir)).toBe(name);
});

test("finds the server of a URL", () => {
  expect(getAuthority("https://example.com:8443/a.git")).toBe("https://example.com:8443");
  expect(getAuthority("git@example.com:a.git")).toBe("git@example.com");
});
