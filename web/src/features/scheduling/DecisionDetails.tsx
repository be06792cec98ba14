import type { Schemas } from "@/api/client";
import { Badge, InlineCode, Table, Td, Th } from "@/components";
import { Facts, formatGrants } from "@/features/tasks/TaskParts";
import { formatBytes, formatNumber } from "@/lib/format";
import { useT } from "./locales";
import type { PlacementRecord } from "./queries";

const PRICE_DIGITS = 6;

/** Show why a provider was chosen: the scores, the rejections, and the devices that it had. */
export function DecisionDetails({ record }: { record: PlacementRecord }) {
  const t = useT();
  const facts = [
    { label: t("decision.policy"), value: record.policy },
    { label: t("decision.quote"), value: record.quote > 0 && formatNumber(record.quote, PRICE_DIGITS) },
    { label: t("decision.devices"), value: formatGrants(record.devices) },
    { label: t("decision.victims"), value: record.victims.join(", ") },
  ];
  return (
    <div className="divide-y">
      <div className="flex flex-col gap-1.5 px-4 py-3 wrap-anywhere">
        <p>
          <InlineCode text={record.reason} />
        </p>
        <Facts items={facts} />
      </div>
      {record.scores.length > 0 && <ScoreTable record={record} />}
      {record.rejections.length > 0 && <RejectionTable rejections={record.rejections} />}
      {record.device_options.length > 0 && <DeviceTable record={record} />}
    </div>
  );
}

/** Show why each provider does not take a workload. */
export function RejectionTable({ rejections }: { rejections: readonly Schemas["ProviderRejection"][] }) {
  const t = useT();
  return (
    <Table stacked label={t("decision.rejections")} className="sm:table-fixed">
      <thead>
        <tr>
          <Th className="w-1/3">{t("decision.rejected")}</Th>
          <Th className="w-32">{t("decision.filter")}</Th>
          <Th>{t("reason")}</Th>
        </tr>
      </thead>
      <tbody>
        {rejections.map(({ provider_id, filter, reason }, index) => (
          <tr key={index}>
            <Td className="wrap-anywhere">{provider_id}</Td>
            <Td>
              <Badge tone="warning">{filter}</Badge>
            </Td>
            <Td className="text-[13px] wrap-anywhere">
              <InlineCode text={reason} />
            </Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

function ScoreTable({ record }: { record: PlacementRecord }) {
  const t = useT();
  return (
    <Table stacked label={t("decision.scores")} className="sm:table-fixed">
      <thead>
        <tr>
          <Th className="w-1/3">{t("decision.eligible")}</Th>
          <Th className="w-32">{t("decision.score")}</Th>
          <Th>{t("decision.parts")}</Th>
        </tr>
      </thead>
      <tbody>
        {record.scores.map(({ provider_id, total, parts, quote }) => (
          <tr key={provider_id}>
            <Td className="wrap-anywhere">
              {provider_id}{" "}
              {record.provider_ids.includes(provider_id) && <Badge tone="success">{t("decision.chosen")}</Badge>}
            </Td>
            <Td className="font-medium">{total.toFixed(3)}</Td>
            <Td className="text-[13px] text-muted">
              {formatParts(parts)}
              {quote > 0 && <p>{t("decision.quoted", { price: formatNumber(quote, PRICE_DIGITS) })}</p>}
            </Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

function DeviceTable({ record }: { record: PlacementRecord }) {
  const t = useT();
  return (
    <Table stacked label={t("decision.devices")} className="sm:table-fixed">
      <thead>
        <tr>
          <Th className="w-1/3">{t("decision.device")}</Th>
          <Th className="w-32">{t("decision.before")}</Th>
          <Th>{t("result")}</Th>
        </tr>
      </thead>
      <tbody>
        {record.device_options.map(({ device_id, model, memory_bytes, free_millis, rejection }) => (
          <tr key={device_id}>
            <Td className="wrap-anywhere">
              <code className="mr-2 text-[13px]">{device_id}</code>
              <span className="text-xs text-muted">
                {[model, memory_bytes > 0 && formatBytes(memory_bytes)].filter(Boolean).join(" · ")}
              </span>
            </Td>
            <Td className="text-[13px]">{t("decision.free", { amount: free_millis / 1000 })}</Td>
            <Td className="text-[13px] text-muted wrap-anywhere">
              {record.devices.some((grant) => grant.device_id === device_id) ? (
                <Badge tone="success">{t("decision.granted")}</Badge>
              ) : (
                rejection || t("decision.passedOver")
              )}
            </Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

/** Format the values of scorers: `fit 0.5 · gpu 2`. */
export function formatParts(parts: Readonly<Record<string, number>>): string {
  return Object.entries(parts)
    .map(([name, value]) => `${name}\u00a0${formatNumber(value, 3)}`)
    .join(" · ");
}
