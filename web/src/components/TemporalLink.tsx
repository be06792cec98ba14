import { useQuery } from "@tanstack/react-query";
import { ArrowUpRight } from "lucide-react";
import { nodeQuery } from "@/api/queries";
import { Button } from "./Button";
import { useT } from "./locales";

/** Show administrators a link to Temporal's web UI, or to a run in it. Without `run_id`, it is the latest run. */
export function TemporalLink({ run }: { run?: { workflow_id: string; run_id?: string } }) {
  const t = useT();
  if (!useQuery(nodeQuery).data?.temporal_ui) return null;
  const query = run && new URLSearchParams({ workflow_id: run.workflow_id, run_id: run.run_id ?? "" });
  const href = query ? `/ui/temporal?${query}` : "/ui/temporal";
  return (
    <Button asChild>
      <a href={href} target="_blank" rel="noopener noreferrer">
        {t("temporal")}
        <ArrowUpRight />
      </a>
    </Button>
  );
}
