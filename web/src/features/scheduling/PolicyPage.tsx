import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Can, useCan } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import { queryClient } from "@/api/queries";
import { Badge, Button, Card, CardHeader, CopyCliCommand, Page, Problem, QueryState, toast } from "@/components";
import { formatParts } from "./DecisionDetails";
import { useT } from "./locales";
import { type PolicyName, schedulerQuery } from "./queries";
import { SchedulingHeader } from "./SchedulingHeader";

/** Show the node's placement policy, and set it. */
export default function PolicyPage() {
  const t = useT();
  const query = useQuery(schedulerQuery);
  return (
    <Page>
      <SchedulingHeader />
      <Card>
        <CardHeader title={t("policy.title")} description={t("policy.hint")} />
        <QueryState query={query}>{(status) => <PolicyForm status={status} />}</QueryState>
      </Card>
    </Page>
  );
}

function PolicyForm({ status }: { status: Schemas["SchedulerStatus"] }) {
  const can = useCan();
  const t = useT();
  const [draft, setDraft] = useState<PolicyName>();
  const chosen = draft ?? status.policy;
  const save = useMutation({
    mutationFn: (policy: PolicyName | null) =>
      unwrap(
        policy ? api.PUT("/api/v1/scheduler/policy", { body: { policy } }) : api.DELETE("/api/v1/scheduler/policy"),
      ),
    onSuccess(saved) {
      queryClient.setQueryData(schedulerQuery.queryKey, saved);
      setDraft(undefined);
      toast.success(t("policy.saved", { name: saved.policy }));
    },
  });
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        save.mutate(chosen);
      }}
    >
      <fieldset
        disabled={!can("provider.manage")}
        aria-label={t("policy.title")}
        className="grid min-w-0 gap-2 p-4 md:grid-cols-2 xl:grid-cols-3"
      >
        {status.policies.map(({ name, weights }) => (
          <label
            key={name}
            data-policy={name}
            className="flex gap-3 rounded-lg border p-3 hover:border-line-strong has-checked:border-accent"
          >
            <input
              type="radio"
              name="policy"
              className="mt-0.5 size-4 shrink-0 accent-primary"
              checked={name === chosen}
              onChange={() => setDraft(name)}
            />
            <span className="flex min-w-0 flex-col gap-1">
              <span className="flex flex-wrap items-center gap-2 font-medium">
                {name}
                {name === status.policy && <Badge tone="success">{t("policy.active")}</Badge>}
                {name === status.configured_policy && <Badge>{t("policy.configured")}</Badge>}
              </span>
              <span className="text-[13px]">{t(`policies.${name}`)}</span>
              <span className="text-xs text-muted">{t("policy.weights", { weights: formatParts(weights) })}</span>
            </span>
          </label>
        ))}
      </fieldset>
      {save.error && <Problem error={save.error} className="mx-4 mb-4" />}
      <Can action="provider.manage">
        <div className="flex flex-wrap items-center justify-end gap-2 border-t px-4 py-3">
          <CopyCliCommand args={["providers", "policies", "set", chosen]} className="mr-auto -ml-2" />
          {status.is_overridden && (
            <Button disabled={save.isPending} onClick={() => save.mutate(null)}>
              {t("policy.reset")}
            </Button>
          )}
          <Button type="submit" variant="primary" loading={save.isPending} disabled={chosen === status.policy}>
            {t("policy.save")}
          </Button>
        </div>
      </Can>
    </form>
  );
}
