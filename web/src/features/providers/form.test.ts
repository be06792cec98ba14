import { expect, test } from "vitest";
import { formatCliCommand } from "@/lib/cli";
import {
  buildAddCommand,
  buildEditCommand,
  buildRequest,
  EMPTY_FORM,
  type ProviderForm,
  parseLabels,
  resolveId,
  validateForm,
} from "./form";

const ENGINE: ProviderForm = { ...EMPTY_FORM, name: "Rack 2", url: "ssh://me@rack-2.lan" };

test("the ID comes from the name, or from the host if the name has no Latin letters", () => {
  expect(resolveId(ENGINE)).toBe("rack-2");
  expect(resolveId({ ...ENGINE, name: "机房" })).toBe("rack-2-lan");
  expect(resolveId({ ...ENGINE, id: "mine" })).toBe("mine");
});

test("each way of connecting requires its own fields", () => {
  expect(validateForm(ENGINE)).toEqual({});
  expect(Object.keys(validateForm({ ...ENGINE, url: "tcp://box" }))).toEqual(["ca_cert", "client_cert", "client_key"]);
  expect(validateForm({ ...ENGINE, type: "kubernetes" })).toEqual({ url: "clusterUrl", token: "required" });
  expect(validateForm({ ...ENGINE, type: "kubernetes", authentication: "kubeconfig" })).toEqual({
    kubeconfig: "required",
  });
});

test("a VM is reached only over SSH", () => {
  const machine: ProviderForm = { ...ENGINE, type: "vm", options: { ssh_key: "k" } };
  expect(validateForm(machine)).toEqual({});
  expect(buildRequest(machine)).toMatchObject({ type: "vm", url: ENGINE.url, config: { ssh_key: "k" } });
  expect(validateForm({ ...machine, url: "tcp://box:2376" })).toEqual({ url: "machineUrl" });
});

test("a credential for another way of connecting is never sent", () => {
  expect(buildRequest({ ...ENGINE, options: { token: "t", ssh_key: "k\n" } }).config).toEqual({ ssh_key: "k" });
});

test("labels need a key, once", () => {
  expect(parseLabels(" a = 1\n\nb=x=y\nc=")).toEqual({ a: "1", b: "x=y", c: "" });
  expect(["a", "=1", "a=1\na=2"].map(parseLabels)).toEqual([null, null, null]);
});

test("commands name files instead of credentials", () => {
  expect(formatCliCommand(buildAddCommand({ ...ENGINE, options: { ssh_key: "secret" } }))).toBe(
    "iarnet providers create rack-2 ssh://me@rack-2.lan --type docker --title 'Rack 2' --config-value ssh_key=@id_ed25519",
  );
  const provider = { id: "box", description: "", location: "", tags: ["a=1", "b=2"] };
  expect(formatCliCommand(buildEditCommand(provider, { ...ENGINE, labels: "b=2\nc=3" }, { token: "secret" }))).toBe(
    "iarnet providers set box --title 'Rack 2' --label c=3 --remove-label a --credential token=@token.txt",
  );
});
