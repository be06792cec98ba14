import { QueryClient, QueryObserver } from "@tanstack/react-query";
import { expect, test, vi } from "vitest";
import { type ChangeMessage, createInvalidator, isAffected } from "./invalidation";

const KEYS = [["apps", "list"], ["app", "shop", "events"], ["app", "blog"], ["providers"], ["peers"], ["plan"]];
const SHOP: ChangeMessage = { changes: [{ kind: "app", name: "shop" }] };

test("a change affects its subject and the lists of its kind", () => {
  const listAffected = (message: ChangeMessage) => KEYS.filter((key) => isAffected(key, message));
  expect(listAffected(SHOP)).toEqual(KEYS.slice(0, 2));
  expect(listAffected({ changes: [{ kind: "peer", name: "shop" }] })).toEqual([["peers"]]);
  expect(listAffected({ reset: true })).toEqual(KEYS.slice(0, -1));
});

test("a change of a task affects that task and the lists of tasks", () => {
  const keys = [
    ["tasks", "queue"],
    ["task", "a1"],
    ["task", "b2"],
    ["app", "a1"],
  ];
  expect(keys.filter((key) => isAffected(key, { changes: [{ kind: "task", name: "a1" }] }))).toEqual(keys.slice(0, 2));
});

test("a list that shows several kinds of subject follows each of them", () => {
  const kinds = ["app", "provider", "peer", "group", "pool", "task"] as const;
  const listKinds = (list: string) => kinds.filter((kind) => isAffected([list], { changes: [{ kind, name: "a" }] }));
  expect(["pools", "groups", "placements"].map(listKinds)).toEqual([
    ["provider", "pool"],
    ["peer", "group"],
    ["app", "task"],
  ]);
});

test("changes during a request neither cancel it nor get lost", async () => {
  const client = new QueryClient();
  const invalidate = createInvalidator(client);
  const requests: ((value: string) => void)[] = [];
  const queryFn = () => new Promise<string>((resolve) => requests.push(resolve));
  const observer = new QueryObserver(client, { queryKey: ["app", "shop"], queryFn });
  const unsubscribe = observer.subscribe(() => undefined);
  invalidate(SHOP);
  invalidate(SHOP);
  expect(requests).toHaveLength(1);
  requests[0]?.("old");
  await vi.waitUntil(() => requests.length === 2, 30_000);
  expect(observer.getCurrentResult().data).toBe("old");
  requests[1]?.("new");
  await vi.waitUntil(() => observer.getCurrentResult().data === "new", 30_000);
  unsubscribe();
});
