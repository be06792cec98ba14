import { useMutation, useQuery } from "@tanstack/react-query";
import { ArrowRightFromLine, Ban, CircleCheck } from "lucide-react";
import { useState } from "react";
import { useCan } from "@/access";
import { caller } from "@/api/caller";
import { api } from "@/api/client";
import { Button, CopyCliCommand, PanelSection, Problem, StatusBadge } from "@/components";
import { DrainDialog } from "@/features/moves/DrainDialog";
import { useStore } from "@/lib/store";
import { useT } from "./locales";
import { providerStatesQuery, reloadProviders, selectProvider } from "./queries";

/** Show a badge if a provider takes no new work. */
export function CordonBadge({ id }: { id: string }) {
  const state = useProviderState(id);
  if (state?.info.is_revoked) return <StatusBadge status="revoked" />;
  return state?.is_cordoned ? <StatusBadge status="cordoned" /> : null;
}

/** Show the buttons that cordon, uncordon and drain a provider. */
export function MaintenanceSection({ id }: { id: string }) {
  const can = useCan();
  const t = useT();
  const state = useProviderState(id);
  const [isDraining, setDraining] = useState(false);
  // A drain moves the applications of every project.
  const mayDrain = useStore(caller)?.actions.includes("app.move");
  const toggle = useMutation({
    async mutationFn(isCordoned: boolean) {
      const path = "/api/v1/providers/{provider_id}/cordon";
      await (isCordoned ? api.DELETE(path, selectProvider(id)) : api.PUT(path, selectProvider(id)));
      await reloadProviders();
    },
  });
  if (!state || !can("provider.manage")) return null;
  const isCordoned = state.is_cordoned;
  const action = isCordoned ? "uncordon" : "cordon";
  const hint = state.info.is_cordoned_by_owner ? "ownerHint" : isCordoned ? "cordonedHint" : "hint";
  return (
    <PanelSection title={t("maintenance.title")}>
      <p className="text-[13px] text-muted">{t(`maintenance.${hint}`)}</p>
      <div className="flex flex-wrap gap-2">
        <Button size="sm" loading={toggle.isPending} onClick={() => toggle.mutate(isCordoned)}>
          {isCordoned ? <CircleCheck /> : <Ban />}
          {t(`maintenance.${action}`)}
        </Button>
        {mayDrain && (
          <Button size="sm" onClick={() => setDraining(true)}>
            <ArrowRightFromLine />
            {t("maintenance.drain")}
          </Button>
        )}
        <CopyCliCommand compact args={["providers", action, id]} />
      </div>
      {toggle.error && <Problem error={toggle.error} />}
      {isDraining && <DrainDialog providerId={id} onClose={() => setDraining(false)} />}
    </PanelSection>
  );
}

function useProviderState(id: string) {
  return useQuery(providerStatesQuery).data?.find(({ info }) => info.id === id);
}
