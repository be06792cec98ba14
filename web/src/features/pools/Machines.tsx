import { Alert, Badge, CardBody, Table, Td, Th } from "@/components";
import { formatDateTime, formatNumber } from "@/lib/format";
import { useT } from "./locales";
import type { Pool } from "./queries";

/** Show a pool's cloud machines, their cost, and why the last one failed. */
export function Machines({ pool }: { pool: Pool }) {
  const t = useT();
  const { name, cloud, machines, problem, kept_instances: kept } = pool;
  if (!cloud) return null;
  const { size, region, price, max_machines: max } = cloud;
  const cost = formatNumber(Number(pool.monthly_cost), 2);
  return (
    <div className="border-t">
      <CardBody className="flex flex-col gap-3 wrap-anywhere">
        <p className="text-[13px]">{t("cloud.summary", { used: machines.length, max, size, region, price, cost })}</p>
        {problem && (
          <Alert tone="warning">
            {t("cloud.failed", { time: formatDateTime(problem.retry_at) })} {problem.message} {problem.hint}
          </Alert>
        )}
        {kept.length > 0 && <Alert tone="warning">{t("cloud.kept", { ids: kept.join(", ") })}</Alert>}
      </CardBody>
      {machines.length > 0 && (
        <Table stacked label={t("cloud.machinesOf", { name })} className="sm:min-w-2xl sm:table-fixed">
          <thead>
            <tr>
              <Th>{t("cloud.machine")}</Th>
              <Th>{t("cloud.instance")}</Th>
              <Th className="w-32">{t("status")}</Th>
              <Th className="w-2/5">{t("cloud.details")}</Th>
            </tr>
          </thead>
          <tbody>
            {machines.map(({ name, instance_id, address, state = "starting", message, idle_since }) => (
              <tr key={name}>
                <Td className="font-medium wrap-anywhere">{name}</Td>
                <Td className="wrap-anywhere">{[instance_id, address].filter(Boolean).join(" · ") || "—"}</Td>
                <Td>
                  <Badge tone={state === "ready" ? "success" : "warning"}>{t(`cloud.states.${state}`)}</Badge>
                </Td>
                <Td className="text-[13px] text-muted wrap-anywhere">
                  {message || (idle_since ? t("cloud.idleSince", { time: formatDateTime(idle_since) }) : "—")}
                </Td>
              </tr>
            ))}
          </tbody>
        </Table>
      )}
    </div>
  );
}
