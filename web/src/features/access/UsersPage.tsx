import { useQuery } from "@tanstack/react-query";
import {
  Ellipsis,
  KeyRound,
  LogOut,
  Pencil,
  Plus,
  ShieldCheck,
  Trash2,
  UserCheck,
  UserRound,
  UserX,
} from "lucide-react";
import { type ReactNode, useState } from "react";
import { Can, useCan } from "@/access";
import {
  Badge,
  Button,
  Card,
  DropdownMenu,
  EmptyState,
  MenuItem,
  MenuSeparator,
  Page,
  QueryState,
  RelativeTime,
  Table,
  Td,
  Th,
} from "@/components";
import { useQueryParam } from "@/lib/hooks";
import { AccessHeader } from "./AccessHeader";
import { BindingDialog } from "./BindingDialogs";
import { useT } from "./locales";
import { type User, usersQuery } from "./queries";
import { AddUserDialog, type PendingAction, UserActionDialog } from "./UserDialogs";

/** List the users. `?dialog=create` opens the dialog that adds one. */
export default function UsersPage() {
  const t = useT();
  const can = useCan();
  const query = useQuery(usersQuery);
  const [dialog, setDialog] = useQueryParam("dialog");
  const [pending, setPending] = useState<PendingAction>();
  const [grantee, setGrantee] = useState<string>();
  const addButton = can("user.manage") && (
    <Button variant="primary" onClick={() => setDialog("create")}>
      <Plus />
      {t("users.add")}
    </Button>
  );
  return (
    <Page>
      <AccessHeader actions={addButton} />
      <Card>
        <QueryState query={query}>
          {(users) =>
            users.length ? (
              <Table stacked label={t("users.title")}>
                <thead>
                  <tr>
                    <Th>{t("user")}</Th>
                    <Th>{t("users.kind")}</Th>
                    <Th>{t("users.groups")}</Th>
                    <Th>{t("users.signedIn")}</Th>
                    <Th>
                      <span className="sr-only">{t("actions")}</span>
                    </Th>
                  </tr>
                </thead>
                <tbody>
                  {users.map((user) => (
                    <UserRow key={user.name} user={user} onAction={setPending} onGrant={() => setGrantee(user.name)} />
                  ))}
                </tbody>
              </Table>
            ) : (
              <EmptyState icon={UserRound} title={t("users.empty")} description={t("users.emptyHint")} />
            )
          }
        </QueryState>
      </Card>
      {dialog === "create" && can("user.manage") && <AddUserDialog onClose={() => setDialog("")} />}
      {pending && <UserActionDialog {...pending} onClose={() => setPending(undefined)} />}
      {grantee && <BindingDialog user={grantee} onClose={() => setGrantee(undefined)} />}
    </Page>
  );
}

interface UserRowProps {
  user: User;
  onAction: (pending: PendingAction) => void;
  onGrant: () => void;
}

function UserRow({ user, onAction, onGrant }: UserRowProps) {
  const t = useT();
  const { name } = user;
  const kind = user.issuer ? "oidc" : user.has_password ? "local" : "service";
  const item = (action: PendingAction["action"], icon: ReactNode) => (
    <MenuItem destructive={action === "rm"} onSelect={() => onAction({ action, user })}>
      {icon}
      {t(`users.labels.${action}`)}
    </MenuItem>
  );
  const trigger = (
    <Button variant="ghost" size="sm" className="w-7 px-0" aria-label={t("users.actionsFor", { name })}>
      <Ellipsis />
    </Button>
  );
  return (
    <tr>
      <Td className="font-medium wrap-anywhere">
        {name}
        {user.disabled && (
          <Badge tone="warning" className="ml-2">
            {t("users.disabled")}
          </Badge>
        )}
      </Td>
      <Td>
        <Badge title={user.issuer ?? undefined}>{t(`users.kinds.${kind}`)}</Badge>
      </Td>
      <Td className="text-[13px] wrap-anywhere">
        <span className="line-clamp-2">{user.groups.join(", ")}</span>
      </Td>
      <Td className="text-muted">
        <RelativeTime time={user.signed_in_at} />
      </Td>
      <Td data-actions className="text-right">
        <Can action="user.manage">
          <DropdownMenu trigger={trigger}>
            <MenuItem onSelect={onGrant}>
              <ShieldCheck />
              {t("users.grant")}
            </MenuItem>
            {kind !== "oidc" && item("groups", <Pencil />)}
            {kind !== "oidc" && item("passwd", <KeyRound />)}
            <MenuSeparator />
            {item("revoke", <LogOut />)}
            {user.disabled ? item("enable", <UserCheck />) : item("disable", <UserX />)}
            {item("rm", <Trash2 />)}
          </DropdownMenu>
        </Can>
      </Td>
    </tr>
  );
}
