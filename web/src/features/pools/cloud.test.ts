import { expect, test } from "vitest";
import { EMPTY_CLOUD_FORM, listCloudOptions, toCloudForm, toCloudSettings } from "./cloud";

const FORM = {
  ...EMPTY_CLOUD_FORM,
  region: "r",
  size: "s",
  image: "i",
  credential: "c",
  price: "0.1",
  max_machines: "2",
};

test("a form needs an explicit maximum", () => {
  expect(toCloudSettings({ ...FORM, max_machines: "" })).toBeNull();
  expect(toCloudSettings({ ...FORM, price: "cheap" })).toBeNull();
  expect(toCloudForm(toCloudSettings(FORM))).toEqual(FORM);
});

test("the command has only the changed options", () => {
  const changed = { ...FORM, max_machines: "0", idle_timeout_s: "60" };
  expect(listCloudOptions(changed, FORM)).toEqual(["--max-machines", "0", "--idle-timeout", "60"]);
  expect(listCloudOptions(null, FORM)).toEqual(["--no-cloud"]);
});
