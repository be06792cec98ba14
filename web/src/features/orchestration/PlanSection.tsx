import { Card, Checkbox, LoadingState, Problem, QueryState } from "@/components";
import { PlanReview } from "@/components/plan";
import type { PlannedDeployment } from "./deployment";
import { useT } from "./locales";

/** Show the plan of a deployment or why it is refused, and ask for the confirmation that it needs. */
export function PlanSection({ deployment }: { deployment: PlannedDeployment }) {
  const t = useT();
  const loading = (
    <Card>
      <p className="px-4 pt-4 text-muted">{t("planning")}</p>
      <LoadingState rows={5} />
    </Card>
  );
  return (
    <>
      {deployment.deploy.error && <Problem error={deployment.deploy.error} />}
      {deployment.needsConfirmation && (
        <Checkbox
          label={t("orphanVolumes")}
          checked={deployment.orphanVolumes}
          onCheckedChange={deployment.setOrphanVolumes}
          className="font-medium"
        />
      )}
      <QueryState query={deployment.plan} loading={loading}>
        {(plan) => <PlanReview plan={plan} />}
      </QueryState>
    </>
  );
}
