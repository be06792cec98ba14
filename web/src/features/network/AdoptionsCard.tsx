import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "@/api/client";
import { Alert, Badge, Button, Card, CardHeader, ConfirmDialog, InlineCode } from "@/components";
import { useT } from "./locales";

/** List the applications of other controllers with what an adoption would lose, and adopt those of lost ones. */
export function AdoptionsCard() {
  const t = useT();
  const [selected, setSelected] = useState<{ app: string; origin_id: string }>();
  const { data: apps = [], refetch } = useQuery({
    // Not below "peers": the node asks every member, which it must not do for every notice.
    queryKey: ["adoptions"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/adoptions"))).apps,
    refetchInterval: 15_000,
  });
  const request = { params: { path: { app: selected?.app ?? "" } }, body: { origin: selected?.origin_id ?? "" } };
  const adoption = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/adoptions/{app}", request)),
    onSettled: () => void refetch(),
  });
  if (apps.length === 0 && !adoption.data) return null;
  return (
    <Card>
      <CardHeader title={t("adoptions.title")} description={t("adoptions.description")} />
      {adoption.data && (
        <div className="p-4">
          <Alert tone="success">
            {t("adoptions.done", { app: adoption.data.app })}
            <Notes notes={adoption.data.notes} />
          </Alert>
        </div>
      )}
      <ul aria-label={t("adoptions.title")} className="divide-y">
        {apps.map((each) => (
          <li key={`${each.origin_id}/${each.app}`} className="flex items-start gap-3 px-4 py-2.5">
            <div className="min-w-0 flex-1">
              <div className="flex flex-wrap items-center gap-2">
                <span className="font-medium">{each.app}</span>
                <Badge tone={each.is_adoptable ? "warning" : "neutral"}>
                  {t(each.is_adoptable ? "adoptions.lost" : "adoptions.running", { node: each.controller })}
                </Badge>
                {each.refusal && <Badge tone="danger">{t("adoptions.refused")}</Badge>}
              </div>
              <Notes notes={each.refusal ? [each.refusal, ...each.notes] : each.notes} />
            </div>
            {each.is_adoptable && !each.refusal && (
              <Button size="sm" aria-label={t("adoptions.label", { app: each.app })} onClick={() => setSelected(each)}>
                {t("adoptions.action")}
              </Button>
            )}
          </li>
        ))}
      </ul>
      <ConfirmDialog
        open={!!selected}
        onOpenChange={() => setSelected(undefined)}
        title={t("adoptions.label", { app: request.params.path.app })}
        description={t("adoptions.confirm")}
        confirmLabel={t("adoptions.action")}
        cli={["apps", "adopt", request.params.path.app, "--origin", request.body.origin]}
        onConfirm={() => adoption.mutateAsync()}
      />
    </Card>
  );
}

function Notes({ notes }: { notes: readonly string[] }) {
  return notes.map((note) => (
    <p key={note} className="mt-0.5 text-xs text-muted wrap-anywhere">
      <InlineCode text={note} />
    </p>
  ));
}
