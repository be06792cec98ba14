import { useQuery } from "@tanstack/react-query";
import { Globe, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Badge,
  Button,
  Card,
  CardHeader,
  ConfirmDialog,
  EmptyState,
  ExternalLink,
  IconButton,
  InlineCode,
  QueryState,
  Table,
  Td,
  Th,
} from "@/components";
import { formatDateTime } from "@/lib/format";
import { DomainDialog } from "./DomainDialog";
import { useT } from "./locales";
import { refreshApp, useApp } from "./queries";

const STATE_TONES = { ready: "success", waiting: "info", pending: "warning", failed: "danger" } as const;

/** List, add and remove an application's domains. */
export function DomainsCard() {
  const t = useT();
  const app = useApp();
  const query = useQuery({
    queryKey: ["app", app.name, "domains"],
    queryFn: () => unwrap(api.GET("/api/v1/communication/domains", { params: { query: { app: app.name } } })),
    // No live update announces that the gateway has loaded a certificate, or that a cluster has accepted a domain.
    refetchInterval: ({ state }) => {
      const states = state.data?.domains.map((domain) => domain.state) ?? [];
      return states.includes("waiting") ? 1000 : states.includes("pending") && 3000;
    },
  });
  const [adding, setAdding] = useState(false);
  const [removing, setRemoving] = useState<string>();
  async function remove(host: string) {
    await api.DELETE("/api/v1/communication/domains/{host}", { params: { path: { host } } });
    refreshApp(app.name);
  }
  return (
    <Card>
      <CardHeader
        title={t("domains.title")}
        description={t("domains.description")}
        actions={
          <Can action="traffic.write">
            <Button disabled={app.components.length === 0} onClick={() => setAdding(true)}>
              <Plus />
              {t("domains.add")}
            </Button>
          </Can>
        }
      />
      <QueryState query={query}>
        {({ domains }) =>
          domains.length === 0 ? (
            <EmptyState icon={Globe} title={t("domains.empty")} description={t("domains.emptyHint")} />
          ) : (
            <Table stacked label={t("domains.title")}>
              <thead>
                <tr>
                  <Th>{t("domains.host")}</Th>
                  <Th>{t("domains.target")}</Th>
                  <Th>{t("domains.certificate")}</Th>
                  <Th>{t("state")}</Th>
                  <Th className="text-right">{t("actions")}</Th>
                </tr>
              </thead>
              <tbody>
                {domains.map((domain) => (
                  <DomainRow key={domain.host} domain={domain} onRemove={() => setRemoving(domain.host)} />
                ))}
              </tbody>
            </Table>
          )
        }
      </QueryState>
      {adding && <DomainDialog app={app} onClose={() => setAdding(false)} />}
      {removing && (
        <ConfirmDialog
          open
          destructive
          onOpenChange={() => setRemoving(undefined)}
          title={t("domains.removeOf", { name: removing })}
          description={t("domains.removeEffect")}
          confirmLabel={t("remove")}
          cli={["domains", "rm", removing]}
          onConfirm={() => remove(removing)}
        />
      )}
    </Card>
  );
}

function DomainRow({ domain, onRemove }: { domain: Schemas["DomainView"]; onRemove: () => void }) {
  const t = useT();
  const unserved = domain.servers
    .filter((server) => !domain.problem.includes(server.problem))
    .map((server) => t("domains.unserved", { node: server.node, problem: server.problem }));
  const note = [domain.problem || domain.warning, ...unserved].join(" ").trim();
  return (
    <tr>
      <Td className="font-medium">
        {domain.host.startsWith("*") ? domain.host : <ExternalLink href={domain.url}>{domain.host}</ExternalLink>}
        {domain.dns_records.map((record) => (
          <p key={record.value} className="text-xs font-normal text-muted">
            {t("domains.record", { type: record.type, value: record.value })}
          </p>
        ))}
      </Td>
      <Td className="whitespace-nowrap">
        {domain.redirect_to
          ? t("domains.redirects", { host: domain.redirect_to })
          : `${domain.component}:${domain.port}`}
      </Td>
      <Td className="whitespace-nowrap max-sm:order-last max-sm:basis-full">
        {t(`domains.kind.${domain.certificate}`)}
        {domain.not_after && (
          <p className="text-xs text-muted">{t("domains.expires", { time: formatDateTime(domain.not_after) })}</p>
        )}
      </Td>
      <Td>
        <Badge tone={STATE_TONES[domain.state]}>{t(`domains.state.${domain.state}`)}</Badge>
        {note && (
          <p className="mt-1 min-w-48 max-w-md text-xs text-muted">
            <InlineCode text={note} />
          </p>
        )}
      </Td>
      <Td data-actions className="text-right">
        {!domain.is_default && (
          <Can action="traffic.write">
            <IconButton size="sm" label={t("domains.removeOf", { name: domain.host })} onClick={onRemove}>
              <Trash2 />
            </IconButton>
          </Can>
        )}
      </Td>
    </tr>
  );
}
