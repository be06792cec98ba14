import { useQuery } from "@tanstack/react-query";
import { KeyRound, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can, useCan } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import { Button, Card, EmptyState, IconButton, Page, QueryState, Table, Td, Th } from "@/components";
import { useLanguage } from "@/i18n";
import { formatDateTime } from "@/lib/format";
import { AccessHeader } from "./AccessHeader";
import { useT } from "./locales";
import { CreateTokenDialog, RevokeTokenDialog, TokenValueDialog } from "./TokenDialogs";

type Token = Schemas["Credential"];

/** List the user's API tokens, or for an administrator those of all users. */
export default function TokensPage() {
  const t = useT();
  const can = useCan();
  const includesOthers = can("user.read");
  const query = useQuery({
    queryKey: ["tokens", includesOthers],
    queryFn: async () =>
      (await unwrap(api.GET("/api/v1/tokens", { params: { query: { all_users: includesOthers } } }))).tokens,
  });
  const [isCreating, setCreating] = useState(false);
  const [value, setValue] = useState("");
  const [revoked, setRevoked] = useState<Token>();
  const createButton = can("account.manage") && (
    <Button variant="primary" onClick={() => setCreating(true)}>
      <Plus />
      {t("tokens.create")}
    </Button>
  );
  return (
    <Page>
      <AccessHeader actions={createButton} />
      <Card>
        <QueryState query={query}>
          {(tokens) =>
            tokens.length ? (
              <Table stacked label={t("tokens.title")}>
                <thead>
                  <tr>
                    <Th>{t("tokens.about")}</Th>
                    <Th>{t("tokens.owner")}</Th>
                    <Th>{t("tokens.scope")}</Th>
                    <Th>{t("tokens.expires")}</Th>
                    <Th>
                      <span className="sr-only">{t("actions")}</span>
                    </Th>
                  </tr>
                </thead>
                <tbody>
                  {tokens.map((token) => (
                    <TokenRow key={token.id} token={token} onRevoke={() => setRevoked(token)} />
                  ))}
                </tbody>
              </Table>
            ) : (
              <EmptyState icon={KeyRound} title={t("tokens.empty")} description={t("tokens.emptyHint")} />
            )
          }
        </QueryState>
      </Card>
      {isCreating ? (
        <CreateTokenDialog onCreated={setValue} onClose={() => setCreating(false)} />
      ) : (
        value && <TokenValueDialog value={value} onClose={() => setValue("")} />
      )}
      {revoked && <RevokeTokenDialog token={revoked} onClose={() => setRevoked(undefined)} />}
    </Page>
  );
}

function TokenRow({ token, onRevoke }: { token: Token; onRevoke: () => void }) {
  const t = useT();
  const language = useLanguage();
  const { scope } = token;
  const models = (scope?.models ?? []).map((name) => t("tokens.model", { name }));
  const limits = [scope?.role && t(`roleNames.${scope.role}`), ...(scope?.actions ?? []), ...models].filter(Boolean);
  return (
    <tr>
      <Td className="wrap-anywhere">
        <p className="font-medium">{token.description}</p>
        <code className="text-xs text-muted">{token.id}</code>
      </Td>
      <Td className="wrap-anywhere">{token.user || t("tokens.noOwner")}</Td>
      <Td className="wrap-anywhere">
        {scope?.projects?.join(", ") ?? t("allProjects")}
        <p className="text-xs text-muted">{limits.join(", ") || t("tokens.ownerRights")}</p>
      </Td>
      <Td className="text-[13px] text-muted">{formatDateTime(token.expires_at, language)}</Td>
      <Td data-actions className="text-right">
        <Can action="account.manage">
          <IconButton size="sm" label={t("tokens.revoke", { name: token.description })} onClick={onRevoke}>
            <Trash2 />
          </IconButton>
        </Can>
      </Td>
    </tr>
  );
}
