import { expect, test } from "vitest";
import { splitCommand } from "./command";

test.each([
  [" sh ", ["sh"]],
  [`sh -c 'echo "a b"' x\\ y ""`, ["sh", "-c", 'echo "a b"', "x y", ""]],
  [`psql -c "select \\"a\\", '\\n'"`, ["psql", "-c", `select "a", '\\n'`]],
  ["", []],
  ["echo 'open", null],
])("splits %s", (line, words) => {
  expect(splitCommand(line)).toEqual(words);
});
