import { expect, test } from "vitest";
import { readError, toProblem } from "./errors";

test("keeps the fields of a problem document", async () => {
  const problem = { code: "NotFound", status: 404, detail: "Not found.", where: "shop", hint: "List them." };
  expect((await readError(Response.json(problem, { status: 404 }))).problem).toMatchObject(problem);
});

test("reports the status of a response from a proxy", async () => {
  const error = await readError(new Response("<html>", { status: 502, statusText: "Bad Gateway" }));
  expect([error.code, error.status, error.message]).toEqual(["HttpError", 502, "HTTP 502 Bad Gateway"]);
});

test("converts stored failures and exceptions", () => {
  expect(toProblem({ code: "BuildFailed", message: "No." })).toMatchObject({
    code: "BuildFailed",
    detail: "No.",
    log: [],
  });
  expect(toProblem(new TypeError("Oops"))).toMatchObject({ code: "ConsoleError", detail: "Oops" });
});
