import { queryOptions, useQuery } from "@tanstack/react-query";
import { Card, CardBody, CardHeader, Select, Skeleton } from "@/components";
import { useQueryParam } from "@/lib/hooks";
import { loadModule } from "@/lib/retry";
import { useT } from "./locales";
import { providersQuery } from "./queries";

// Not `lazy`: React keeps the fallback of a `Suspense` for at least 300 ms, which would delay the chart's request.
const chartQuery = queryOptions({
  queryKey: ["module", "chart"],
  queryFn: async () => (await loadModule(() => import("@/components/chart"))).ProviderUsageChart,
  staleTime: "static",
  retry: false,
  throwOnError: true,
});

/** Show the usage history of one provider, by default this node's own. */
export function UsageCard() {
  const t = useT();
  const [chosen, setChosen] = useQueryParam("provider");
  const Chart = useQuery(chartQuery).data;
  const providers = (useQuery(providersQuery).data ?? [])
    .filter((each) => !each.is_advertised)
    .map((each) => each.info);
  const provider =
    providers.find(({ id }) => id === chosen) ?? providers.find(({ origin }) => origin === "internal") ?? providers[0];
  if (!provider) return null;
  const choice =
    providers.length === 1 ? (
      <span className="text-[13px] text-muted">{provider.name}</span>
    ) : (
      <Select
        aria-label={t("usage.provider")}
        value={provider.id}
        onChange={(event) => setChosen(event.target.value)}
        className="max-w-56"
      >
        {providers.map(({ id, name }) => (
          <option key={id} value={id}>
            {name}
          </option>
        ))}
      </Select>
    );
  return (
    <Card role="region" aria-label={t("usage.title")}>
      <CardHeader title={t("usage.title")} actions={choice} />
      <CardBody>{Chart ? <Chart providerId={provider.id} /> : <Skeleton className="h-60" />}</CardBody>
    </Card>
  );
}
