import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { Card, CardBody, CardHeader, Meter, QueryState, Skeleton } from "@/components";
import { formatPercent } from "@/lib/format";
import { useGauges } from "./gauges";
import { useT } from "./locales";
import { usageQuery } from "./queries";

/** Show the live CPU, memory and disk usage of the node's host, for the overview. */
export function HostCard() {
  const t = useT();
  const query = useQuery(usageQuery);
  const listGauges = useGauges();
  const link = (
    <Link to="/host" className="link text-[13px]">
      {t("link")}
    </Link>
  );
  return (
    <Card role="region" aria-label={t("title")}>
      <CardHeader title={t("title")} actions={link} />
      <QueryState query={query} loading={<Skeleton className="m-4 h-[4.375rem]" />}>
        {(usage) => (
          <CardBody className="grid gap-x-6 gap-y-5 sm:grid-cols-3">
            {listGauges(usage).map(({ name, reading }) => (
              <div key={name} className="flex min-w-0 flex-col gap-2">
                <div className="flex items-baseline justify-between gap-2">
                  <span className="text-[13px] font-medium text-muted">{t(name)}</span>
                  <span className="text-lg font-semibold tabular-nums">
                    {reading ? formatPercent(reading.share) : "—"}
                  </span>
                </div>
                {reading && <Meter label={t(name)} value={reading.share} />}
                <p className="text-xs leading-5 text-muted tabular-nums">{reading?.detail ?? t("disabled")}</p>
              </div>
            ))}
          </CardBody>
        )}
      </QueryState>
    </Card>
  );
}
