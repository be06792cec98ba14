import { useQuery } from "@tanstack/react-query";
import { Check } from "lucide-react";
import { useState } from "react";
import type { Schemas } from "@/api/client";
import { Card, CardHeader, Page, QueryState, SegmentedControl, Table, Td, Th } from "@/components";
import { AccessHeader } from "./AccessHeader";
import { useT } from "./locales";
import { rolesQuery } from "./queries";

type Scope = "project_actions" | "all_projects_actions";

/** Show what each role grants. */
export default function RolesPage() {
  const t = useT();
  const query = useQuery(rolesQuery);
  const [scope, setScope] = useState<Scope>("project_actions");
  const options = [
    { value: "project_actions", label: t("roles.oneProject") },
    { value: "all_projects_actions", label: t("allProjects") },
  ] as const;
  const choice = <SegmentedControl label={t("roles.scope")} value={scope} onValueChange={setScope} options={options} />;
  return (
    <Page>
      <AccessHeader />
      <Card>
        <CardHeader title={t("roles.matrix")} description={t("roles.hint")} actions={choice} />
        <QueryState query={query}>{(list) => <RoleMatrix list={list} scope={scope} />}</QueryState>
      </Card>
    </Page>
  );
}

function RoleMatrix({
  list: { roles, member_actions, permissions },
  scope,
}: {
  list: Schemas["RoleList"];
  scope: Scope;
}) {
  const t = useT();
  const addable: string[] = permissions
    .filter((each) => each.scope === "project" || scope === "all_projects_actions")
    .map(({ name }) => name);
  const granted = roles.map((role) => new Set<string>([...member_actions, ...role[scope]]));
  const actions = [...new Set([...granted.flatMap((each) => [...each]), ...addable])].sort();
  return (
    <Table label={t("roles.matrix")} className="min-w-3xl table-fixed">
      <thead>
        <tr>
          <Th className="py-2 align-top">{t("roles.permission")}</Th>
          {roles.map(({ name }) => (
            <Th key={name} className="whitespace-normal py-2 align-top">
              <span className="block text-[13px] text-fg">{t(`roleNames.${name}`)}</span>
              <span className="font-normal">{t(`roleHints.${name}`)}</span>
            </Th>
          ))}
        </tr>
      </thead>
      <tbody className="[&_td]:h-8 [&_td]:py-1">
        {actions.map((action) => (
          <tr key={action}>
            <Td className="font-mono text-xs">{action}</Td>
            {roles.map(({ name }, index) => (
              <Td key={name} className="text-xs text-muted">
                {granted[index]?.has(action) ? (
                  <Check role="img" aria-label={t("roles.granted")} className="size-4 text-success" />
                ) : (
                  addable.includes(action) && t("roles.addable")
                )}
              </Td>
            ))}
          </tr>
        ))}
      </tbody>
    </Table>
  );
}
