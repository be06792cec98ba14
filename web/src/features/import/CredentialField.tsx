import { useMutation, useQuery } from "@tanstack/react-query";
import { KeyRound } from "lucide-react";
import { useState } from "react";
import { api, unwrap } from "@/api/client";
import {
  Button,
  CopyCliCommand,
  Dialog,
  Field,
  Input,
  Problem,
  SegmentedControl,
  Select,
  Textarea,
} from "@/components";
import { repeat } from "@/features/tasks/commands";
import { useT } from "./locales";

const PREFIX = "credentials/";

interface CredentialFieldProps {
  url: string;
  value: string;
  onChange: (name: string) => void;
}

/** Choose the stored credential for a private repository, or store a new one. */
export function CredentialField({ url, value, onChange }: CredentialFieldProps) {
  const t = useT();
  const [adding, setAdding] = useState(false);
  const secrets = useQuery({ queryKey: ["secrets"], queryFn: () => unwrap(api.GET("/api/v1/secrets")) });
  const credentials = secrets.data?.credentials ?? {};
  const names = Object.entries(credentials)
    .filter(([name, { purpose }]) => name.startsWith(PREFIX) && (purpose === "git" || purpose === "unassigned"))
    .map(([name]) => name);
  const urls = credentials[value]?.urls.join(", ");
  return (
    <>
      <Field label={t("credential")} hint={urls ? t("credentialSentTo", { urls }) : t("hint.credential")}>
        <div className="flex gap-2">
          <Select value={value} onChange={(event) => onChange(event.target.value)} className="flex-1">
            <option value="">{t("noCredential")}</option>
            {names.map((name) => (
              <option key={name} value={name}>
                {name.slice(PREFIX.length)}
              </option>
            ))}
          </Select>
          <Button onClick={() => setAdding(true)}>
            <KeyRound />
            {t("addCredential")}
          </Button>
        </div>
      </Field>
      {adding && (
        <CredentialDialog
          url={url}
          taken={secrets.data?.names ?? []}
          onStored={(name) => secrets.refetch().then(() => onChange(name))}
          onClose={() => setAdding(false)}
        />
      )}
    </>
  );
}

interface CredentialDialogProps {
  url: string;
  taken: readonly string[];
  onStored: (name: string) => Promise<void>;
  onClose: () => void;
}

function CredentialDialog({ url, taken, onStored, onClose }: CredentialDialogProps) {
  const t = useT();
  const [type, setType] = useState<"token" | "key">("token");
  const [label, setLabel] = useState("");
  const [value, setValue] = useState("");
  const [destinations, setDestinations] = useState(url);
  const urls = destinations.split(/[\s,]+/).filter(Boolean);
  const name = PREFIX + label;
  const isTaken = taken.includes(name);
  const store = useMutation({
    mutationFn: async () => {
      await api.PUT("/api/v1/secrets/{name}", { params: { path: { name } }, body: { value, urls } });
      await onStored(name);
    },
    onSuccess: onClose,
  });
  const secret = {
    required: true,
    value,
    onChange: (event: { target: { value: string } }) => setValue(event.target.value),
  };
  const footer = (
    <>
      <CopyCliCommand
        compact
        args={["env", "secrets", "set", label ? name : `${PREFIX}NAME`, ...repeat("--url", urls)]}
        className="mr-auto -ml-2"
      />
      <Button onClick={onClose}>{t("cancel")}</Button>
      <Button type="submit" variant="primary" disabled={isTaken} loading={store.isPending}>
        {t("save")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      size="sm"
      onOpenChange={onClose}
      title={t("addCredential")}
      description={t("credentialDescription")}
      footer={footer}
      onSubmit={store.mutate}
    >
      <Field label={t("credentialName")} hint={t("hint.credentialName")} error={isTaken && t("credentialTaken")}>
        <Input
          required
          pattern="[A-Za-z0-9][A-Za-z0-9_.\-]*"
          value={label}
          onChange={(e) => setLabel(e.target.value)}
        />
      </Field>
      <Field label={t("credentialUrls")} hint={t("hint.credentialUrls")}>
        <Input required value={destinations} onChange={(event) => setDestinations(event.target.value)} />
      </Field>
      <SegmentedControl
        label={t("credentialType")}
        value={type}
        onValueChange={(next) => {
          setType(next);
          setValue("");
        }}
        options={[
          { value: "token", label: "HTTPS" },
          { value: "key", label: "SSH" },
        ]}
      />
      <Field label={t(type)} hint={t(`hint.${type}`)}>
        {type === "token" ? (
          <Input type="password" autoComplete="new-password" {...secret} />
        ) : (
          <Textarea rows={6} className="font-mono text-xs" {...secret} />
        )}
      </Field>
      {store.error && <Problem error={store.error} />}
    </Dialog>
  );
}
