import { useQuery } from "@tanstack/react-query";
import { Lightbulb } from "lucide-react";
import { Link } from "react-router";
import { Can } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import { Alert, Badge, Card, CodeBlock, EmptyState, Page, ProjectBadge, QueryState } from "@/components";
import { formatCliCommand } from "@/lib/cli";
import { CostsHeader, formatAmount } from "./CostParts";
import { useT } from "./locales";

/** List idle and oversized applications, each with the command that applies the advice. */
export default function AdvicePage() {
  const t = useT();
  const query = useQuery({ queryKey: ["costs", "advice"], queryFn: () => unwrap(api.GET("/api/v1/costs/advice")) });
  const unmeasured = query.data?.apps_without_history ?? [];
  return (
    <Page>
      <CostsHeader />
      <Card>
        <QueryState query={query}>
          {({ advice }) =>
            advice.length ? (
              <ul aria-label={t("advice.title")} className="divide-y">
                {advice.map((each) => (
                  <AdviceRow key={`${each.app}/${each.component}`} advice={each} />
                ))}
              </ul>
            ) : (
              <EmptyState icon={Lightbulb} title={t("advice.empty")} description={t("advice.emptyHint")} />
            )
          }
        </QueryState>
      </Card>
      {unmeasured.length > 0 && (
        <Alert>
          {t("advice.noHistory", { hours: query.data?.min_history_hours ?? 0, names: unmeasured.join(", ") })}
        </Alert>
      )}
    </Page>
  );
}

function AdviceRow({ advice }: { advice: Schemas["CostAdvice"] }) {
  const t = useT();
  const { app, component, monthly_saving: saving } = advice;
  const amounts = {
    cost: formatAmount(saving.cost),
    cores: formatAmount(saving.core_hours),
    memory: formatAmount(saving.memory_gib_hours),
  };
  return (
    <li className="flex flex-col gap-2 p-4">
      <div className="flex flex-wrap items-center gap-2">
        <Link to={`/apps/${app}/metrics`} className="link font-medium">
          {component ? `${app}/${component}` : app}
        </Link>
        <Badge tone="warning">{t(`advice.kinds.${advice.kind}`)}</Badge>
        <ProjectBadge project={advice.project} />
      </div>
      <p className="text-[13px] text-muted">{advice.summary}</p>
      <p className="text-[13px]">{t("advice.saving", amounts)}</p>
      <Can action={advice.kind === "idle" ? "app.operate" : "app.deploy"} project={advice.project}>
        <CodeBlock text={formatCliCommand(advice.command.slice(1))} />
      </Can>
    </li>
  );
}
