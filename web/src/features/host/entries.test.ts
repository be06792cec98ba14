import { expect, test } from "vitest";
import { parseAnsi } from "@/components/logs/ansi";
import { formatEntry } from "./entries";

test("an entry is one line, and no further line can pass for an entry", () => {
  const fields = { exception: "Traceback\nValueError", app: "shop\rinfo    forged" };
  expect(formatEntry({ level: "error", message: "failed", fields }).map((line) => parseAnsi(line).text)).toEqual([
    "error   failed  app=shop",
    "        info    forged",
    "        Traceback",
    "        ValueError",
  ]);
});
