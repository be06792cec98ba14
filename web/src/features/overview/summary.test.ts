import { expect, test } from "vitest";
import type { Schemas } from "@/api/client";
import { countNodes, listIssues, sumCapacity } from "./summary";

function peer(name: string, status: string, verified = true) {
  return { info: { name }, status, verified, problem: "" } as Schemas["Peer"];
}

function provider(name: string, status: string, cores: number) {
  const capacity = { total: { cpu_millis: cores * 1000 }, used: { cpu_millis: 500 } };
  const health = { problem: status === "active" ? "" : "Timed out." };
  return { info: { name }, status, capacity, reserved: { cpu_millis: 100 }, health } as Schemas["ProviderState"];
}

const PEERS = [peer("a", "alive"), peer("b", "dead"), peer("c", "left"), peer("stranger", "dead", false)];
const PROVIDERS = [provider("local", "active", 2), provider("rack", "active", 8), provider("gone", "unreachable", 64)];

test("capacity excludes unreachable providers", () => {
  expect(sumCapacity(PROVIDERS, "cpu_millis")).toEqual({ total: 10_000, used: 1000, reserved: 200 });
});

test("the providers of one machine count once", () => {
  const onMachine = (workload: string, cores: number) => {
    const info = { machine: "local", node_id: "", capabilities: { workloads: [workload] } };
    return { ...provider(workload, "active", cores), info } as Schemas["ProviderState"];
  };
  const providers = [onMachine("process", 3), onMachine("container", 2), onMachine("vm", 3)];
  expect(sumCapacity(providers, "cpu_millis")).toEqual({ total: 2000, used: 500, reserved: 100 });
});

test("nodes that left or never joined are not missed", () => {
  expect(countNodes(PEERS)).toEqual({ total: 3, alive: 2 });
  expect(listIssues(PEERS, PROVIDERS, [], []).map(({ name, reason }) => [name, reason])).toEqual([
    ["b", ""],
    ["gone", "Timed out."],
  ]);
});

test("usage never exceeds the share that applications may use", () => {
  expect(sumCapacity([provider("small", "active", 0.25)], "cpu_millis")).toMatchObject({ total: 250, used: 250 });
});

test("a database that is down needs attention, and a stopped one does not", () => {
  const resources = (["ready", "unhealthy", "stopped"] as const).map((status) => ({ id: status, status, message: "" }));
  expect(listIssues([], [], resources, []).map(({ to }) => to)).toEqual(["/resources/unhealthy"]);
});
