import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { api, type Schemas, unwrap } from "@/api/client";
import { Badge, Button, Card, CardHeader, Checkbox, Input, Problem } from "@/components";
import { useFollowRun } from "./follow";
import { useT } from "./locales";

type Variable = Schemas["UnsetVariable"];
type Values = Record<string, string>;

/** The values of required variables, as the fields of a retry. */
export interface Answers {
  env: Values;
  secret_env: Values;
  settings: Values;
  component_secret_env: Record<string, Values>;
}

interface Entry {
  value: string;
  secret: boolean;
  skipped: boolean;
}

interface MissingVariablesFormProps {
  variables: readonly Variable[];
  onSubmit: (answers: Answers) => Promise<unknown>;
}

/** Ask for all required variables at once, and only once for a name that several components need. */
export function MissingVariablesForm({ variables, onSubmit }: MissingVariablesFormProps) {
  const t = useT();
  const [entries, setEntries] = useState<Record<string, Entry>>({});
  const getEntry = ({ name, sensitive }: Variable) =>
    entries[name] ?? { value: "", secret: !!sensitive, skipped: false };
  const save = useMutation({ mutationFn: () => onSubmit(buildAnswers(variables, getEntry)) });
  const distinct = variables.filter((each) => variables.find(({ name }) => name === each.name) === each);
  return (
    <form
      aria-label={t("variables.title")}
      className="divide-y"
      onSubmit={(event) => {
        event.preventDefault();
        save.mutate();
      }}
    >
      {distinct.map((variable) => {
        const { name, location, message } = variable;
        const components = variables.filter((each) => each.name === name).map((each) => each.component);
        const entry = getEntry(variable);
        const change = (patch: Partial<Entry>) => setEntries({ ...entries, [name]: { ...entry, ...patch } });
        return (
          <fieldset key={name} aria-label={name} className="flex min-w-0 flex-wrap items-center gap-2 px-4 py-2.5">
            <div className="w-full md:w-64">
              <p className="flex flex-wrap items-center gap-2">
                <span className="font-mono text-xs font-medium wrap-anywhere">{name}</span>
                {components.map((component) => component && <Badge key={component}>{component}</Badge>)}
              </p>
              <p className="text-xs text-muted wrap-anywhere">{[location, message].filter(Boolean).join(" · ")}</p>
            </div>
            <Input
              required
              disabled={entry.skipped}
              type={entry.secret ? "password" : "text"}
              autoComplete={entry.secret ? "new-password" : "off"}
              aria-label={t("variables.valueOf", { name })}
              className="flex-1 basis-24"
              value={entry.value}
              onChange={(event) => change({ value: event.target.value })}
            />
            <Checkbox
              label={t("variables.secret")}
              checked={entry.secret}
              onCheckedChange={(secret) => change({ secret })}
              className="px-1 text-[13px]"
            />
            {/* Analysis can be wrong about code, but not about a Compose file. */}
            {components.every(Boolean) && (
              <Checkbox
                label={t("variables.skip")}
                checked={entry.skipped}
                onCheckedChange={(skipped) => change({ skipped })}
                className="px-1 text-[13px]"
              />
            )}
          </fieldset>
        );
      })}
      <div className="flex flex-col items-end gap-3 px-4 py-2.5">
        {save.error && <Problem error={save.error} className="w-full" />}
        <Button type="submit" variant="primary" loading={save.isPending}>
          {t("variables.submit")}
        </Button>
      </div>
    </form>
  );
}

/** Ask for the variables that a deployment lacked, and retry it with them. */
export function MissingVariablesCard({ app, variables }: { app: string; variables: readonly Variable[] }) {
  const t = useT();
  const follow = useFollowRun();
  async function retry(answers: Answers) {
    const body = { ...answers, fetch: false };
    follow(await unwrap(api.POST("/api/v1/apps/{app}/retry", { params: { path: { app } }, body })));
  }
  return (
    <Card className="border-warning/60">
      <CardHeader title={t("variables.title")} description={t("variables.description")} />
      <MissingVariablesForm variables={variables} onSubmit={retry} />
    </Card>
  );
}

function buildAnswers(variables: readonly Variable[], getEntry: (variable: Variable) => Entry): Answers {
  const answers: Answers = { env: {}, secret_env: {}, settings: {}, component_secret_env: {} };
  for (const variable of variables) {
    const { name, component } = variable;
    const { value, secret, skipped } = getEntry(variable);
    if (!component) answers[secret ? "secret_env" : "env"][name] = value;
    else if (skipped || !secret) answers.settings[`${component}.env.${name}`] = skipped ? "{unset}" : value;
    else answers.component_secret_env[component] = { ...answers.component_secret_env[component], [name]: value };
  }
  return answers;
}
