import { useQuery } from "@tanstack/react-query";
import { BrickWall, Pencil, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { api, unwrap } from "@/api/client";
import {
  Badge,
  Button,
  Card,
  CardHeader,
  ConfirmDialog,
  CopyButton,
  EmptyState,
  IconButton,
  InlineCode,
  QueryState,
  Table,
  Td,
  Th,
  toast,
} from "@/components";
import { refreshApp, useApp } from "@/features/app/queries";
import { useT } from "./locales";
import { type Rule, RuleDialog } from "./RuleDialog";

const TONES = { enforced: "success", pending: "info", failed: "danger", inactive: "neutral" } as const;
/** Whether a rule is in force also depends on the state of providers, whose notices do not name the application. */
const STATE_INTERVAL_MS = 5000;

/** List, add and remove an application's firewall rules. */
export function FirewallCard() {
  const t = useT();
  const app = useApp();
  const query = useQuery({
    queryKey: ["app", app.name, "firewall"],
    queryFn: async () =>
      (await unwrap(api.GET("/api/v1/apps/{app}/firewall", { params: { path: { app: app.name } } }))).rules,
    refetchInterval: ({ state }) => (state.data?.length ? STATE_INTERVAL_MS : false),
  });
  const [edited, setEdited] = useState<{ rule?: Rule }>();
  const [removed, setRemoved] = useState<Rule>();
  const addButton = (
    <Can action="firewall.write">
      <Button onClick={() => setEdited({})}>
        <Plus />
        {t("add")}
      </Button>
    </Can>
  );
  return (
    <Card>
      <CardHeader title={t("title")} description={t("description")} actions={addButton} />
      <QueryState query={query}>
        {(rules) =>
          rules.length ? (
            <Table stacked label={t("title")}>
              <thead>
                <tr>
                  <Th>{t("rule")}</Th>
                  <Th>{t("state")}</Th>
                  <Th>
                    <span className="sr-only">{t("actions")}</span>
                  </Th>
                </tr>
              </thead>
              <tbody>
                {rules.map((rule) => (
                  <RuleRow
                    key={rule.id}
                    rule={rule}
                    onEdit={() => setEdited({ rule })}
                    onRemove={() => setRemoved(rule)}
                  />
                ))}
              </tbody>
            </Table>
          ) : (
            <EmptyState icon={BrickWall} title={t("empty")} description={t("emptyHint")} />
          )
        }
      </QueryState>
      {edited && <RuleDialog app={app} {...edited} onClose={() => setEdited(undefined)} />}
      {removed && <RemoveDialog rule={removed} onClose={() => setRemoved(undefined)} />}
    </Card>
  );
}

function RuleRow({ rule, onEdit, onRemove }: { rule: Rule; onEdit: () => void; onRemove: () => void }) {
  const t = useT();
  const { id, address } = rule;
  return (
    <tr>
      <Td className="wrap-anywhere">
        <p className="font-medium">
          <Effect rule={rule} />
        </p>
        <code className="text-xs text-muted">{id}</code>
        {address && (
          <p className="flex items-center gap-1">
            <code className="text-xs">{address}</code>
            <CopyButton text={address} />
          </p>
        )}
      </Td>
      <Td>
        <Badge tone={TONES[rule.state]}>{t(`states.${rule.state}`)}</Badge>
        {rule.message && (
          <p className="mt-1 max-w-md text-xs text-muted">
            <InlineCode text={rule.message} />
          </p>
        )}
      </Td>
      <Td data-actions className="whitespace-nowrap text-right">
        <Can action="firewall.write">
          {rule.kind === "restrict-sources" && (
            <IconButton size="sm" label={t("edit", { id })} onClick={onEdit}>
              <Pencil />
            </IconButton>
          )}
          <IconButton size="sm" label={t("remove", { id })} onClick={onRemove}>
            <Trash2 />
          </IconButton>
        </Can>
      </Td>
    </tr>
  );
}

function Effect({ rule }: { rule: Rule }) {
  const t = useT();
  const subject = [rule.component ?? rule.app, rule.port].filter(Boolean).join(":");
  return t(`effects.${rule.kind}`, { subject, source: rule.source_app ?? "", sources: rule.sources.join(", ") });
}

function RemoveDialog({ rule, onClose }: { rule: Rule; onClose: () => void }) {
  const t = useT();
  const { app, id } = rule;
  async function remove() {
    const params = { path: { app, rule_id: id } };
    const { pending_providers } = await unwrap(api.DELETE("/api/v1/apps/{app}/firewall/{rule_id}", { params }));
    if (pending_providers.length) toast.info(t("stillApplied", { names: pending_providers.join(", ") }));
    refreshApp(app);
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("remove", { id })}
      description={<Effect rule={rule} />}
      confirmLabel={t("removeLabel")}
      cli={["services", "firewall", "rm", "-a", app, id]}
      onConfirm={remove}
    />
  );
}
