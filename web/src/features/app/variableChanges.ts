import type { Schemas } from "@/api/client";
import type { CliArgument } from "@/lib/cli";

type Variable = Schemas["Variable"];
type Identity = Pick<Variable, "name" | "component">;

/** A change that is not applied yet. A null `value` removes the variable. */
export type VariableChange = Pick<Variable, "name" | "component" | "value" | "secret">;

/** A variable as the node has it, as it is to become, or both. */
export interface VariableRow {
  shown: VariableChange;
  stored?: Variable;
  change?: "added" | "edited" | "removed";
}

/** Return the key that identifies a variable within its application. */
export function getVariableKey({ component, name }: Identity): string {
  return `${component ?? ""}/${name}`;
}

/** Return the variable with the same name and scope. */
export function findVariable<T extends Identity>(variables: readonly T[], wanted: Identity): T | undefined {
  return variables.find((each) => getVariableKey(each) === getVariableKey(wanted));
}

/** Return the changes that would have an effect. A secret cannot be compared, so it always counts. */
export function selectEffective(changes: readonly VariableChange[], variables: readonly Variable[]): VariableChange[] {
  return changes.filter((change) => {
    const stored = findVariable(variables, change);
    if (change.value === null) return !!stored;
    return stored?.state !== "applied" || stored.inherited || change.secret || stored.value !== change.value;
  });
}

/** Return a row for each stored or changed variable, ordered by scope and name. */
export function buildRows(changes: readonly VariableChange[], variables: readonly Variable[]): VariableRow[] {
  const added = changes.filter((each) => !findVariable(variables, each));
  return [
    ...added.map((shown): VariableRow => ({ shown, change: "added" })),
    ...variables.map((stored): VariableRow => {
      const change = findVariable(changes, stored);
      if (change && change.value !== null) return { shown: change, stored, change: "edited" };
      return { shown: stored, stored, change: change && "removed" };
    }),
  ].sort((a, b) => getVariableKey(a.shown).localeCompare(getVariableKey(b.shown)));
}

/** Return the request that applies all changes in one deployment. */
export function buildPatch(changes: readonly VariableChange[]): Schemas["EnvPatch"] {
  const components = [...new Set(changes.flatMap(({ component }) => component ?? []))];
  return {
    ...groupChanges(changes, null),
    components: Object.fromEntries(components.map((name) => [name, groupChanges(changes, name)])),
  };
}

/** Return the equivalent commands. They prompt for each secret, so that none is copied. */
export function buildCommands(app: string, changes: readonly VariableChange[]): CliArgument[][] {
  return [...new Set(changes.map(({ component }) => component))].flatMap((component) => {
    const { env, secret_env, unset } = groupChanges(changes, component);
    const scope = ["-a", app, ...(component ? ["--component", component] : [])];
    const assignments = Object.entries(env).map((pair) => pair.join("="));
    return [
      ...(assignments.length ? [["env", "set", ...assignments, ...scope]] : []),
      ...Object.keys(secret_env).map((name) => ["env", "set", name, "--sensitive", ...scope]),
      ...(unset.length ? [["env", "rm", ...unset, ...scope]] : []),
    ];
  });
}

function groupChanges(changes: readonly VariableChange[], component: string | null) {
  const own = changes.filter((each) => each.component === component);
  const select = (isSecret: boolean): Record<string, string> =>
    Object.fromEntries(
      own.flatMap(({ name, value, secret }) => (value !== null && secret === isSecret ? [[name, value]] : [])),
    );
  return {
    env: select(false),
    secret_env: select(true),
    unset: own.filter(({ value }) => value === null).map(({ name }) => name),
  };
}
