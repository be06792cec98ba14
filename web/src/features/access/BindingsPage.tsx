import { useQuery } from "@tanstack/react-query";
import { Pencil, Plus, ShieldCheck, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { api, unwrap } from "@/api/client";
import { Badge, Button, Card, EmptyState, IconButton, Page, QueryState, Table, Td, Th } from "@/components";
import { AccessHeader } from "./AccessHeader";
import { BindingDialog, RevokeBindingDialog } from "./BindingDialogs";
import { useT } from "./locales";
import type { Binding } from "./queries";

/** List the role bindings of the projects that the user administers. */
export default function BindingsPage() {
  const t = useT();
  const query = useQuery({
    queryKey: ["bindings"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/role-bindings"))).bindings,
  });
  const [edited, setEdited] = useState<{ binding?: Binding }>();
  const [revoked, setRevoked] = useState<Binding>();
  const grantButton = (
    <Can action="binding.manage">
      <Button variant="primary" onClick={() => setEdited({})}>
        <Plus />
        {t("bindings.grant")}
      </Button>
    </Can>
  );
  return (
    <Page>
      <AccessHeader actions={grantButton} />
      <Card>
        <QueryState query={query}>
          {(bindings) =>
            bindings.length ? (
              <Table stacked label={t("bindings.title")}>
                <thead>
                  <tr>
                    <Th>{t("bindings.subject")}</Th>
                    <Th>{t("project")}</Th>
                    <Th>{t("role")}</Th>
                    <Th>{t("bindings.permissions")}</Th>
                    <Th>
                      <span className="sr-only">{t("actions")}</span>
                    </Th>
                  </tr>
                </thead>
                <tbody>
                  {bindings.map((binding) => (
                    <BindingRow
                      key={[binding.project, binding.subject_kind, binding.subject].join("/")}
                      binding={binding}
                      onEdit={() => setEdited({ binding })}
                      onRevoke={() => setRevoked(binding)}
                    />
                  ))}
                </tbody>
              </Table>
            ) : (
              <EmptyState icon={ShieldCheck} title={t("bindings.empty")} description={t("bindings.emptyHint")} />
            )
          }
        </QueryState>
      </Card>
      {edited && <BindingDialog {...edited} onClose={() => setEdited(undefined)} />}
      {revoked && <RevokeBindingDialog binding={revoked} onClose={() => setRevoked(undefined)} />}
    </Page>
  );
}

function BindingRow({ binding, onEdit, onRevoke }: { binding: Binding; onEdit: () => void; onRevoke: () => void }) {
  const t = useT();
  const names = { name: binding.subject, project: binding.project ?? t("allProjects") };
  return (
    <tr>
      <Td className="font-medium wrap-anywhere">
        {binding.subject}
        {binding.subject_kind === "group" && <Badge className="ml-2">{t("group")}</Badge>}
      </Td>
      <Td>{binding.project ?? <Badge tone="warning">{names.project}</Badge>}</Td>
      <Td>{t(`roleNames.${binding.role}`)}</Td>
      <Td className="font-mono text-xs">{binding.permissions.join(", ")}</Td>
      <Td data-actions className="whitespace-nowrap text-right">
        <Can action="binding.manage" project={binding.project ?? undefined}>
          <IconButton size="sm" label={t("bindings.edit", names)} onClick={onEdit}>
            <Pencil />
          </IconButton>
          <IconButton size="sm" label={t("bindings.revoke", names)} onClick={onRevoke}>
            <Trash2 />
          </IconButton>
        </Can>
      </Td>
    </tr>
  );
}
