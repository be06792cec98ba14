import { useQuery } from "@tanstack/react-query";
import { ArrowUpRight } from "lucide-react";
import { useCan } from "@/access";
import { nodeQuery } from "@/api/queries";
import { isHttpUrl } from "@/lib/url";
import { Button } from "./Button";
import { useT } from "./locales";

/** Show a link to a run in Temporal's web UI, if the node knows its address. Without `run_id`, it is the latest run. */
export function TemporalLink({ run }: { run: { workflow_id: string; run_id?: string } }) {
  const can = useCan();
  const t = useT();
  const node = useQuery(nodeQuery).data;
  // Temporal shows the runs of every project, and its UI is useless without the codec.
  if (!node || !can("payload.decode") || !isHttpUrl(node.temporal_ui)) return null;
  const path = [
    "namespaces",
    node.namespace,
    "workflows",
    run.workflow_id,
    ...(run.run_id ? [run.run_id, "history"] : []),
  ];
  const href = [node.temporal_ui.replace(/\/+$/, ""), ...path.map(encodeURIComponent)].join("/");
  return (
    <Button asChild>
      <a href={href} target="_blank" rel="noopener noreferrer">
        {t("temporal")}
        <ArrowUpRight />
      </a>
    </Button>
  );
}
