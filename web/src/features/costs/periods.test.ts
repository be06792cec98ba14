import { expect, test } from "vitest";
import { getMonth, toPeriod } from "./periods";

test("months are counted back across the start of a year", () => {
  expect(getMonth(Date.UTC(2028, 2, 31), 1)).toEqual({ first: "2028-02-01", last: "2028-02-29" });
  expect(getMonth(Date.UTC(2028, 0, 1), 1)).toEqual({ first: "2027-12-01", last: "2027-12-31" });
});

test("a period includes all of its last day", () => {
  const period = toPeriod({ first: "2027-12-01", last: "2027-12-31" });
  expect(period).toEqual({ start: "2027-12-01T00:00:00.000Z", end: "2028-01-01T00:00:00.000Z" });
});
