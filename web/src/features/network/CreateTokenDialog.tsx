import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { api } from "@/api/client";
import {
  Alert,
  Button,
  Checkbox,
  CodeBlock,
  CopyCliCommand,
  Dialog,
  Field,
  Input,
  Problem,
  Select,
} from "@/components";
import { formatCliCommand } from "@/lib/cli";
import { useT } from "./locales";
import { changeNetwork } from "./queries";

const LIFETIMES = ["1h", "24h", "168h"] as const;

/** Create a join token, and show it once. */
export function CreateTokenDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [ttl, setTtl] = useState("1h");
  const [uses, setUses] = useState("1");
  const [admin, setAdmin] = useState(false);
  const creation = useMutation({
    mutationFn() {
      const body = { ttl_s: Number.parseInt(ttl, 10) * 3600, uses: Number(uses), admin };
      return changeNetwork(api.POST("/api/v1/network/tokens", { body }));
    },
  });
  if (creation.data) {
    const { token, join_address } = creation.data;
    return (
      <Dialog
        open
        onOpenChange={onClose}
        title={t("tokens.created")}
        description={t("tokens.createdDescription", { address: join_address })}
        footer={
          <Button variant="primary" onClick={onClose}>
            {t("done")}
          </Button>
        }
      >
        <p className="-mb-2 text-[13px] font-medium">{t("tokens.paste")}</p>
        <CodeBlock text={token} />
        <p className="-mb-2 text-[13px] font-medium">{t("tokens.run")}</p>
        <CodeBlock text={formatCliCommand(["network", "join", token])} />
      </Dialog>
    );
  }
  const footer = (
    <>
      <CopyCliCommand
        args={["network", "tokens", "create", "--ttl", ttl, "--uses", uses, admin && "--admin"]}
        className="mr-auto -ml-2"
      />
      <Button onClick={onClose}>{t("cancel")}</Button>
      <Button type="submit" variant="primary" loading={creation.isPending}>
        {t("tokens.create")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      onOpenChange={onClose}
      title={t("tokens.create")}
      description={t("tokens.createDescription")}
      footer={footer}
      onSubmit={creation.mutate}
    >
      <div className="grid grid-cols-2 gap-4">
        <Field label={t("tokens.validity")}>
          <Select value={ttl} onChange={(event) => setTtl(event.target.value)}>
            {LIFETIMES.map((value) => (
              <option key={value} value={value}>
                {t(`tokens.ttl.${value}`)}
              </option>
            ))}
          </Select>
        </Field>
        <Field label={t("tokens.uses")}>
          <Input type="number" required min={1} max={10_000} value={uses} onChange={(e) => setUses(e.target.value)} />
        </Field>
      </div>
      <Checkbox label={t("tokens.admin")} checked={admin} onCheckedChange={setAdmin} />
      {admin && <Alert tone="warning">{t("tokens.adminWarning")}</Alert>}
      {creation.error && <Problem error={creation.error} />}
    </Dialog>
  );
}
