import { Minus, Plus } from "lucide-react";
import { useState } from "react";
import { api, type Schemas } from "@/api/client";
import { Button, ConfirmDialog, Input, toast } from "@/components";
import { useT } from "./locales";
import { refreshApp } from "./queries";

const MAX_REPLICAS = 100;

interface ScaleDialogProps {
  app: string;
  components: readonly Schemas["ComponentView"][];
  onClose: () => void;
}

/** Set the replica counts of components. Only the changed counts are sent. */
export function ScaleDialog({ app, components, onClose }: ScaleDialogProps) {
  const t = useT();
  const [edited, setEdited] = useState<ReadonlyMap<string, string>>(new Map());
  const rows = components.map(({ name, replicas }) => ({ name, replicas, text: edited.get(name) ?? `${replicas}` }));
  const changes = rows.filter((row) => Number(row.text) !== row.replicas);
  async function scale() {
    const replicas = Object.fromEntries(changes.map(({ name, text }) => [name, Number(text)]));
    await api.POST("/api/v1/apps/{app}/scale", { params: { path: { app } }, body: { replicas } });
    toast.info(t("scale.started", { name: app }));
    refreshApp(app);
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("scale.title", { name: app })}
      description={t("scale.effect")}
      confirmLabel={t("scale.label")}
      disabled={changes.length === 0 || !rows.every(({ text }) => isReplicaCount(text))}
      cli={["scale", "-a", app, ...(changes.length ? changes : rows).map(({ name, text }) => `${name}=${text}`)]}
      onConfirm={scale}
    >
      <ul className="divide-y rounded-lg border">
        {rows.map(({ name, replicas, text }) => {
          const set = (value: string | number) => setEdited(new Map(edited).set(name, `${value}`));
          const count = Number(text);
          return (
            <li key={name} className="flex items-center gap-1.5 px-3 py-2">
              <div className="min-w-0 flex-1">
                <p className="truncate font-medium">{name}</p>
                <p className="text-xs text-muted">{t("scale.current", { count: replicas })}</p>
              </div>
              <Button
                aria-label={t("scale.fewer", { name })}
                className="w-8 px-0"
                disabled={!(count > 0)}
                onClick={() => set(count - 1)}
              >
                <Minus />
              </Button>
              <Input
                inputMode="numeric"
                aria-label={t("scale.replicasOf", { name })}
                aria-invalid={!isReplicaCount(text)}
                className="w-14 text-center tabular-nums"
                value={text}
                onChange={(event) => set(event.target.value)}
              />
              <Button
                aria-label={t("scale.more", { name })}
                className="w-8 px-0"
                disabled={!(count < MAX_REPLICAS)}
                onClick={() => set(count + 1)}
              >
                <Plus />
              </Button>
            </li>
          );
        })}
      </ul>
    </ConfirmDialog>
  );
}

function isReplicaCount(text: string): boolean {
  return /^\d{1,3}$/.test(text) && Number(text) <= MAX_REPLICAS;
}
