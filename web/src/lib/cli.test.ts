import { expect, test } from "vitest";
import { formatCliCommand, quoteArgument } from "./cli";

test("skips absent arguments but keeps zero and the empty string", () => {
  expect(formatCliCommand(["scale", false, null, undefined, "web=2", 0, ""])).toBe("iarnet scale web=2 0 ''");
});

test.each(["a b", "$(id)", "`id`", "a;b", "a\nb", "a\n", "*", "~", "#a", "a&b", "=ls", "{a,b}", "!a", "a\\b", "a>b"])(
  "quotes %j",
  (argument) => expect(quoteArgument(argument)).toBe(`'${argument}'`),
);

test("a single quote cannot end the quoting", () => {
  expect(quoteArgument("it's; id")).toBe(`'it'"'"'s; id'`);
});
