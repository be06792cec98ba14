import { useMutation } from "@tanstack/react-query";
import { useEffect } from "react";
import { useSearchParams } from "react-router";
import { api, unwrap } from "@/api/client";
import { Page, PageHeader, Problem } from "@/components";

/** Create a sign-in link for Temporal's web UI and follow it, so that the links to this page need no key. */
export default function TemporalRedirect() {
  const [search] = useSearchParams();
  const body = { workflow_id: search.get("workflow_id") ?? "", run_id: search.get("run_id") ?? "" };
  const { mutate, error } = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/temporal/link", { body })),
    onSuccess: ({ url }) => window.location.replace(url),
  });
  useEffect(() => mutate(), [mutate]);
  return (
    <Page>
      <PageHeader title="Temporal" />
      {error && <Problem error={error} />}
    </Page>
  );
}
