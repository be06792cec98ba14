import { ArrowRight } from "lucide-react";
import { Link, useMatch } from "react-router";
import { Alert, Button, InlineCode } from "@/components";
import { describeFailure } from "@/i18n/errors";
import { getDeploymentPath } from "../deployments/follow";
import { getFailedDeployment } from "./lifecycle";
import { useT } from "./locales";
import type { App } from "./queries";

/** Lead to the latest deployment while it runs or after it has failed. The deployment pages say so themselves. */
export function DeploymentBanner({ app }: { app: App }) {
  const t = useT();
  const onDeploymentPage = useMatch("/apps/:app/deployments/*");
  const { deployment } = app;
  const failed = deployment?.status === "running" && deployment.failure ? deployment : getFailedDeployment(app);
  if (!deployment || onDeploymentPage || !(failed || deployment.status === "running")) return null;
  const values = { cause: t(`cause.${deployment.cause}`), number: deployment.number };
  const action = (
    <Button asChild size="sm" className="-my-1">
      <Link to={getDeploymentPath(deployment.id)}>
        {t(failed ? "banner.diagnose" : "banner.follow")}
        <ArrowRight />
      </Link>
    </Button>
  );
  if (!failed) return <Alert title={t("banner.running", values)} action={action} />;
  const { failure } = failed;
  return (
    <Alert
      tone="danger"
      title={t(failed.status === "rolled-back" ? "banner.rolledBack" : "banner.failed", values)}
      action={action}
    >
      {failure && (
        <p className="line-clamp-2">
          <span className="mr-2 font-mono text-xs text-danger">
            {[failure.code, failure.component].filter(Boolean).join(" · ")}
          </span>
          <InlineCode text={describeFailure(failure)} />
        </p>
      )}
    </Alert>
  );
}
