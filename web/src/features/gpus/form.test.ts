import { expect, test } from "vitest";
import { formatCliCommand } from "@/lib/cli";
import { buildClaimCommand, buildClaimSpec, type ClaimForm, EMPTY_CLAIM, isValidClaim } from "./form";

const FORM: ClaimForm = { ...EMPTY_CLAIM, image: "busybox" };

test("the command has the claim's own options before the image", () => {
  const form = { ...FORM, forwardedPorts: "22, 9000:8888", isPublic: true, ttl: "1.5", idleTimeout: "30", pool: "a" };
  expect(formatCliCommand(buildClaimCommand(buildClaimSpec(form)))).toBe(
    "iarnet claims create --publish 0.0.0.0::22 --publish 0.0.0.0:9000:8888 --ttl 5400s --idle-timeout 1800s " +
      "--gpus 1 --pool a busybox",
  );
});

test("ports stay on loopback unless they are made public", () => {
  expect(buildClaimSpec({ ...FORM, forwardedPorts: "22" }).ports).toEqual([{ port: 22 }]);
  expect(isValidClaim({ ...FORM, forwardedPorts: "0.0.0.0:2222:22" })).toBe(false);
});

test("each invalid field makes the claim invalid", () => {
  const changes = [{}, { image: "" }, { forwardedPorts: "80:80" }, { ttl: "0" }, { idleTimeout: "soon" }];
  expect(changes.map((change) => isValidClaim({ ...FORM, ...change }))).toEqual([true, false, false, false, false]);
});
