import type { Schemas } from "@/api/client";
import { Table, Td, Th } from "@/components";
import { DirectionBadge } from "./CostParts";
import { useT } from "./locales";

const COUNTS = ["requests", "prompt_tokens", "completion_tokens"] as const;

/** Show the requests and tokens of models, by owner and by the project or member that called them. */
export function ModelUsageTable({ usage }: { usage: Schemas["ModelUsage"][] }) {
  const t = useT();
  return (
    <Table label={t("models.title")}>
      <thead>
        <tr>
          <Th>{t("groupings.model")}</Th>
          <Th>{t("models.owner")}</Th>
          <Th>{t("models.caller")}</Th>
          {COUNTS.map((name) => (
            <Th key={name} className="text-right">
              {t(`models.${name}`)}
            </Th>
          ))}
        </tr>
      </thead>
      <tbody>
        {usage.map((row, index) => (
          <tr key={index}>
            <Td className="min-w-48 wrap-anywhere">
              <span className="font-medium">{row.model}</span>
              {row.estimated_requests > 0 && (
                <p className="text-xs text-muted">{t("models.estimated", { total: row.estimated_requests })}</p>
              )}
            </Td>
            <Td>{row.owner}</Td>
            <Td>
              {row.project ?? row.member}
              <DirectionBadge direction={row.member ? "lent" : null} />
            </Td>
            {COUNTS.map((name) => (
              <Td key={name} className="whitespace-nowrap text-right tabular-nums">
                {row[name].toLocaleString("en")}
              </Td>
            ))}
          </tr>
        ))}
      </tbody>
    </Table>
  );
}
