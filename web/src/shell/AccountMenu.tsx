import { KeyRound, UserRound } from "lucide-react";
import { useState } from "react";
import { caller } from "@/api/caller";
import { api } from "@/api/client";
import { Button } from "@/components/Button";
import { ConfirmDialog } from "@/components/ConfirmDialog";
import { DropdownMenu, MenuItem, MenuLabel } from "@/components/DropdownMenu";
import { Field, Input } from "@/components/Form";
import { toast } from "@/components/toast";
import { useStore } from "@/lib/store";
import { useT } from "./locales";

/** Show who is signed in, with the actions on that account. The node's own token has no account. */
export function AccountMenu() {
  const t = useT();
  const who = useStore(caller);
  const [isChanging, setChanging] = useState(false);
  if (!who || who.credential === "node") return null;
  const trigger = (
    <Button variant="ghost" aria-label={t("account.menu", { name: who.name })} className="min-w-0 shrink px-2">
      <UserRound />
      <span className="truncate">{who.name}</span>
    </Button>
  );
  return (
    <>
      <DropdownMenu align="start" trigger={trigger}>
        <MenuLabel>
          <span className="block text-sm font-medium text-fg">{who.name}</span>
          {who.groups.length > 0 && (
            <span className="line-clamp-3 max-w-64">{t("account.groups", { groups: who.groups.join(", ") })}</span>
          )}
        </MenuLabel>
        {who.credential === "password" && (
          <MenuItem onSelect={() => setChanging(true)}>
            <KeyRound />
            {t("account.changePassword")}
          </MenuItem>
        )}
      </DropdownMenu>
      {isChanging && <PasswordDialog onClose={() => setChanging(false)} />}
    </>
  );
}

function PasswordDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [current, setCurrent] = useState("");
  const [password, setPassword] = useState("");
  const [repeated, setRepeated] = useState("");
  const differs = !password.startsWith(repeated);
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("account.changePassword")}
      description={t("account.passwordDescription")}
      confirmLabel={t("account.changePassword")}
      disabled={!password || repeated !== password}
      onConfirm={async () => {
        await api.POST("/api/auth/password", { body: { current_password: current, new_password: password } });
        toast.success(t("account.passwordChanged"));
      }}
    >
      <Field label={t("account.currentPassword")}>
        <Input
          type="password"
          required
          autoComplete="current-password"
          value={current}
          onChange={(event) => setCurrent(event.target.value)}
        />
      </Field>
      <Field label={t("account.newPassword")} hint={t("account.passwordHint")}>
        <Input
          type="password"
          required
          minLength={12}
          autoComplete="new-password"
          value={password}
          onChange={(event) => setPassword(event.target.value)}
        />
      </Field>
      <Field label={t("account.repeatPassword")} error={differs && t("account.mismatch")}>
        <Input
          type="password"
          required
          autoComplete="new-password"
          value={repeated}
          onChange={(event) => setRepeated(event.target.value)}
        />
      </Field>
    </ConfirmDialog>
  );
}
