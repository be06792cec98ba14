import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { api } from "@/api/client";
import { Alert, Button, CopyCliCommand, Dialog, Problem, toast } from "@/components";
import { useT } from "./locales";
import { type Provider, reloadProviders, selectProvider } from "./queries";

/** Confirm and delete providers. Those that fail stay listed with their errors, and can be tried again. */
export function DeleteProvidersDialog({ providers, onClose }: { providers: Provider[]; onClose: () => void }) {
  const t = useT();
  const [remaining, setRemaining] = useState(providers.filter((each) => each.is_registered));
  const kept = providers.filter((each) => !each.is_registered);
  const removal = useMutation({
    async mutationFn() {
      const errors = new Map<string, unknown>();
      for (const { id } of remaining) {
        await api.DELETE("/api/v1/providers/{provider_id}", selectProvider(id)).catch((e) => errors.set(id, e));
      }
      return errors;
    },
    async onSuccess(errors) {
      await reloadProviders();
      const count = remaining.length - errors.size;
      if (count) toast.success(t("removal.done", { count }));
      if (errors.size) setRemaining(remaining.filter(({ id }) => errors.has(id)));
      else onClose();
    },
  });
  const footer = (
    <>
      <CopyCliCommand commands={remaining.map(({ id }) => ["providers", "rm", id])} className="mr-auto -ml-2" />
      <Button onClick={onClose}>{t("cancel")}</Button>
      <Button type="submit" variant="danger" loading={removal.isPending}>
        {t("delete")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      size="sm"
      onOpenChange={onClose}
      title={t("removal.title", { count: remaining.length, name: remaining[0]?.name ?? "" })}
      description={t("removal.description")}
      footer={footer}
      onSubmit={removal.mutate}
    >
      <ul className="divide-y rounded-lg border">
        {remaining.map(({ id, name }) => (
          <li key={id} className="flex flex-col gap-2 px-3 py-2 wrap-anywhere">
            <p>
              <span className="mr-2 font-medium">{name}</span>
              <span className="font-mono text-xs text-muted">{id}</span>
            </p>
            {removal.data?.has(id) && <Problem error={removal.data.get(id)} />}
          </li>
        ))}
      </ul>
      {kept.length > 0 && <Alert>{t("removal.kept", { names: kept.map((each) => each.name).join(", ") })}</Alert>}
    </Dialog>
  );
}
