import type { Schemas } from "@/api/client";
import { Card, CardHeader, Table, Td, Th } from "@/components";
import { formatAmount } from "./CostParts";
import { useT } from "./locales";

/** Show a project's charges in the period of a report, by provider, item and price. */
export function Statement({ report, row }: { report: Schemas["CostReport"]; row: Schemas["CostRow"] }) {
  const t = useT();
  const title = t("statement.title", { project: row.project ?? "—" });
  const period = [report.start, report.end].map((time) => time.slice(0, 16).replace("T", " ")).join(" – ");
  return (
    <Card>
      <CardHeader title={title} description={`${period} UTC`} />
      <Table label={title}>
        <thead>
          <tr>
            <Th>{t("groupings.provider")}</Th>
            <Th>{t("statement.item")}</Th>
            <Th className="text-right">{t("statement.quantity")}</Th>
            <Th className="text-right">{t("statement.unitPrice")}</Th>
            <Th className="text-right">{t("statement.amount")}</Th>
          </tr>
        </thead>
        <tbody>
          {row.charges.map(({ provider_id, item, quantity, unit_price, amount }) => (
            <tr key={`${provider_id}/${item}/${unit_price}`}>
              <Td>{provider_id}</Td>
              <Td>{t(`amounts.${item}`)}</Td>
              <AmountCell amount={quantity} />
              <Td className="text-right">{unit_price}</Td>
              <AmountCell amount={amount} />
            </tr>
          ))}
          <tr className="font-medium">
            <Td colSpan={4}>{t("statement.total")}</Td>
            <AmountCell amount={row.usage.cost} />
          </tr>
        </tbody>
      </Table>
    </Card>
  );
}

function AmountCell({ amount }: { amount: string }) {
  return (
    <Td title={amount} className="whitespace-nowrap text-right">
      {formatAmount(amount)}
    </Td>
  );
}
