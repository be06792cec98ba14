import { KeyRound, Pencil, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import {
  Badge,
  Button,
  Card,
  EmptyState,
  IconButton,
  Page,
  PageHeader,
  ProjectBadge,
  QueryState,
  Table,
  Td,
  Th,
} from "@/components";
import { CredentialDialog, RemoveCredentialDialog } from "./CredentialDialogs";
import { useT } from "./locales";
import { type Credential, useCredentials } from "./queries";

/** List, add, replace and remove the credentials of image registries. */
export default function RegistriesPage() {
  const t = useT();
  const query = useCredentials();
  const [editing, setEditing] = useState<{ credential?: Credential }>();
  const [removing, setRemoving] = useState<Credential>();
  const add = (
    <Can action="registry.manage">
      <Button variant="primary" onClick={() => setEditing({})}>
        <Plus />
        {t("add")}
      </Button>
    </Can>
  );
  return (
    <Page>
      <PageHeader title={t("title")} description={t("description")} actions={add} />
      <Card>
        <QueryState query={query}>
          {(credentials) =>
            credentials.length === 0 ? (
              <EmptyState icon={KeyRound} title={t("empty")} description={t("emptyHint")} />
            ) : (
              <Table stacked label={t("title")}>
                <thead>
                  <tr>
                    <Th>{t("registry")}</Th>
                    <Th>{t("username")}</Th>
                    <Th className="text-right">{t("actions")}</Th>
                  </tr>
                </thead>
                <tbody>
                  {credentials.map((each) => (
                    <tr key={`${each.project}/${each.registry}/${each.pull_only}`}>
                      <Td className="font-medium wrap-anywhere">
                        {each.registry}
                        <ProjectBadge project={each.project} className="ml-2 align-middle" />
                      </Td>
                      <Td className="wrap-anywhere">
                        {each.username} {each.pull_only && <Badge>{t("pullOnly")}</Badge>}
                      </Td>
                      <Td data-actions className="whitespace-nowrap text-right">
                        <Can action="registry.manage" project={each.project}>
                          <IconButton
                            size="sm"
                            label={t("replaceOf", { name: each.registry })}
                            onClick={() => setEditing({ credential: each })}
                          >
                            <Pencil />
                          </IconButton>
                          <IconButton
                            size="sm"
                            label={t("removeOf", { name: each.registry })}
                            onClick={() => setRemoving(each)}
                          >
                            <Trash2 />
                          </IconButton>
                        </Can>
                      </Td>
                    </tr>
                  ))}
                </tbody>
              </Table>
            )
          }
        </QueryState>
      </Card>
      {editing && <CredentialDialog credential={editing.credential} onClose={() => setEditing(undefined)} />}
      {removing && <RemoveCredentialDialog credential={removing} onClose={() => setRemoving(undefined)} />}
    </Page>
  );
}
