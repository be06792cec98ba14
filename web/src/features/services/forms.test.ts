import { expect, test } from "vitest";
import { hasUnsafeInteger, parseConfig, parseHeaders } from "./forms";

test("headers are parsed completely or not at all", () => {
  expect(parseHeaders("Accept: a:b \n\nX-Empty:")).toEqual({ accept: "a:b", "x-empty": "" });
  expect(["Accept", "A b: c", "A: 1\na: 2"].map(parseHeaders)).toEqual([undefined, undefined, undefined]);
});

test("a configuration is a JSON object", () => {
  expect(parseConfig('{"a": [1]}')).toEqual({ a: [1] });
  expect(["[]", "null", "1", "{"].filter(parseConfig)).toEqual([]);
});

test("an integer that parsing has rounded is noticed", () => {
  expect(hasUnsafeInteger(parseConfig('{"ids": [9007199254740993]}'))).toBe(true);
  expect(hasUnsafeInteger(parseConfig('{"id": 9007199254740991, "rate": 0.1, "none": null}'))).toBe(false);
});
