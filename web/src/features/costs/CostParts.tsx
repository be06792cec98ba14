import { useState } from "react";
import type { Schemas } from "@/api/client";
import { Badge, Field, Input, NavTab, NavTabs, PageHeader, Select, Td, Th } from "@/components";
import { useLanguage } from "@/i18n";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import { type Days, getMonth } from "./periods";

const MONTHS = 12;

/** The resource-hours of a report, in the order of its columns. */
export const AMOUNTS = ["core_hours", "memory_gib_hours", "gpu_hours", "storage_gib_hours"] as const;

/** Format resource-hours or money. An amount that is too small to show is not rounded to zero. */
export function formatAmount(amount: string): string {
  const value = Number(amount);
  if (value > 0 && value < 0.005) return "< 0.01";
  return value.toLocaleString("en", { minimumFractionDigits: 2, maximumFractionDigits: 2 });
}

/** Show the title and the tabs that the pages for costs share. */
export function CostsHeader() {
  const t = useT();
  return (
    <>
      <PageHeader title={t("title")} description={t("description")} />
      <NavTabs label={t("sections")} className="-mt-2">
        <NavTab end to="/costs">
          {t("report.title")}
        </NavTab>
        <NavTab to="/costs/advice">{t("advice.title")}</NavTab>
        <NavTab to="/costs/records">{t("records.title")}</NavTab>
      </NavTabs>
    </>
  );
}

/** Keep a period in the query string, as `?period=FIRST..LAST`. It defaults to the current month. */
export function useDays(): [Days, (days: Days) => void] {
  const [text, setText] = useQueryParam("period", formatDays(getMonth(Date.now())));
  const [first = "", last = ""] = text.split("..");
  return [{ first, last }, (days) => setText(formatDays(days))];
}

/** Show the fields that select a month or any other period. */
export function PeriodFields({ days, onChange }: { days: Days; onChange: (days: Days) => void }) {
  const t = useT();
  const language = useLanguage();
  const [prefersCustom, setPrefersCustom] = useState(false);
  const months = [...Array(MONTHS).keys()].map((offset) => getMonth(Date.now(), offset));
  const month = prefersCustom ? undefined : months.find((each) => formatDays(each) === formatDays(days));
  function select(first: string) {
    const chosen = months.find((each) => each.first === first);
    setPrefersCustom(!chosen);
    if (chosen) onChange(chosen);
  }
  return (
    <>
      <Field label={t("period.label")} className="w-44">
        <Select value={month?.first ?? ""} onChange={(event) => select(event.target.value)}>
          {months.map(({ first }) => (
            <option key={first} value={first}>
              {new Date(first).toLocaleDateString(language, { year: "numeric", month: "long", timeZone: "UTC" })}
            </option>
          ))}
          <option value="">{t("period.custom")}</option>
        </Select>
      </Field>
      {!month &&
        (["first", "last"] as const).map((name) => (
          <Field key={name} label={t(`period.${name}`)} className="w-40">
            <Input
              type="date"
              max="2999-12-30"
              value={days[name]}
              onChange={(event) => onChange({ ...days, [name]: event.target.value })}
            />
          </Field>
        ))}
    </>
  );
}

/** Show the headers of `AmountCells`. */
export function AmountHeaders() {
  const t = useT();
  return (
    <>
      {AMOUNTS.map((name) => (
        <Th key={name} className="text-right">
          {t(`amounts.${name}`)}
        </Th>
      ))}
      <Th className="text-right">{t("cost")}</Th>
    </>
  );
}

/** Show resource-hours and their cost as cells of a table. */
export function AmountCells({ usage }: { usage: Schemas["CostAmounts"] }) {
  return (
    <>
      {AMOUNTS.map((name) => (
        <Td key={name} title={usage[name]} className="whitespace-nowrap text-right text-muted">
          {formatAmount(usage[name])}
        </Td>
      ))}
      <Td title={usage.cost} className="whitespace-nowrap text-right font-medium">
        {formatAmount(usage.cost)}
      </Td>
    </>
  );
}

/** Say whether usage was borrowed from a peer or lent to one. */
export function DirectionBadge({ direction }: { direction: Schemas["CostRow"]["direction"] }) {
  const t = useT();
  if (!direction || direction === "own") return null;
  return (
    <Badge tone={direction === "lent" ? "success" : "info"} className="ml-2">
      {t(`directions.${direction}`)}
    </Badge>
  );
}

function formatDays({ first, last }: Days): string {
  return `${first}..${last}`;
}
