import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Can } from "@/access";
import { api, unwrap } from "@/api/client";
import { Alert, Button } from "@/components";
import { BackUpDialog } from "./BackupDialogs";
import { useT } from "./locales";

/** Warn of the volumes and bound resources that have no backup. A new `version` of the application may have others. */
export function MissingBackups({ app, version }: { app: string; version: string }) {
  const t = useT();
  const [chosen, setChosen] = useState<string>();
  const query = useQuery({
    queryKey: ["backups", "missing", app, version],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/missing-backups", { params: { path: { app } } })),
  });
  return (
    <>
      {query.data?.missing_backups.map(({ name, is_resource, volumes, is_scheduled }) => (
        <Alert
          key={name}
          tone="warning"
          title={is_resource ? t("missing.resource", { name }) : t("missing.volumes", { names: volumes.join(", ") })}
          action={
            <Can action="backup.create">
              <Button size="sm" onClick={() => setChosen(name)}>
                {t("create.title", { name })}
              </Button>
            </Can>
          }
        >
          {t(is_scheduled ? "missing.scheduled" : "missing.unscheduled")}
        </Alert>
      ))}
      {chosen && <BackUpDialog app={chosen} onClose={() => setChosen(undefined)} />}
    </>
  );
}
