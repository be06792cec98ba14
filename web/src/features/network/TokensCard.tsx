import { useQuery } from "@tanstack/react-query";
import { KeyRound } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { api, unwrap } from "@/api/client";
import { Badge, Button, Card, CardHeader, ConfirmDialog, EmptyState, QueryState } from "@/components";
import { formatDateTime } from "@/lib/format";
import { useT } from "./locales";
import { changeNetwork } from "./queries";

/** List the join tokens of this admin node, and revoke those that are still valid. */
export function TokensCard() {
  const t = useT();
  const [revokedId, setRevokedId] = useState("");
  const query = useQuery({
    queryKey: ["peers", "tokens"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/network/tokens"))).tokens,
    // A token expires without a notice.
    refetchInterval: 60_000,
  });
  const request = { params: { path: { token_id: revokedId } } };
  return (
    <Card>
      <CardHeader title={t("tokens.title")} />
      <QueryState query={query}>
        {(tokens) =>
          tokens.length === 0 ? (
            <EmptyState icon={KeyRound} title={t("tokens.empty")} description={t("tokens.emptyDescription")} />
          ) : (
            <ul tabIndex={0} aria-label={t("tokens.title")} className="max-h-96 divide-y overflow-y-auto">
              {tokens.map(({ id, admin, status, uses, used_by, expires_at }) => (
                <li key={id} className="flex items-center gap-3 px-4 py-2.5">
                  <div className="min-w-0 flex-1">
                    <div className="flex flex-wrap items-center gap-2">
                      <code className="text-xs">{id}</code>
                      <Badge tone={status === "active" ? "success" : "neutral"}>{t(`tokens.status.${status}`)}</Badge>
                      {admin && <Badge tone="warning">{t("roles.admin")}</Badge>}
                    </div>
                    <p className="mt-0.5 text-xs text-muted wrap-anywhere">
                      {t("tokens.usage", { used: used_by.length, uses })}
                      {used_by.length > 0 && ` · ${used_by.join(", ")}`}
                      {status === "active" && ` · ${t("tokens.expires", { time: formatDateTime(expires_at) })}`}
                    </p>
                  </div>
                  {status === "active" && (
                    <Can action="network.invite">
                      <Button size="sm" aria-label={t("tokens.revokeLabel", { id })} onClick={() => setRevokedId(id)}>
                        {t("tokens.revoke")}
                      </Button>
                    </Can>
                  )}
                </li>
              ))}
            </ul>
          )
        }
      </QueryState>
      <ConfirmDialog
        open={!!revokedId}
        destructive
        onOpenChange={() => setRevokedId("")}
        title={t("tokens.revokeLabel", { id: revokedId })}
        description={t("tokens.revokeDescription")}
        confirmLabel={t("tokens.revoke")}
        cli={["network", "tokens", "rm", revokedId]}
        onConfirm={() => changeNetwork(api.DELETE("/api/v1/network/tokens/{token_id}", request))}
      />
    </Card>
  );
}
