import { useMutation, useQuery } from "@tanstack/react-query";
import { KeyRound, Plus, RefreshCw, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { api } from "@/api/client";
import {
  Button,
  Card,
  CardHeader,
  IconButton,
  Page,
  Problem,
  ProjectBadge,
  QueryState,
  Table,
  Td,
  Th,
  toast,
} from "@/components";
import { BackupsHeader } from "./BackupsHeader";
import { useT } from "./locales";
import { NodeSchedule } from "./NodeSchedule";
import { type Target, targetsQuery } from "./queries";
import { AddTargetDialog, KeyDialog, RemoveTargetDialog } from "./TargetDialogs";

type OpenDialog = { name: "add" } | { name: "key" | "remove"; target: Target };

/** List the backup targets. */
export default function TargetsPage() {
  const t = useT();
  const query = useQuery(targetsQuery);
  const [dialog, setDialog] = useState<OpenDialog>();
  const close = () => setDialog(undefined);
  const scan = useMutation({
    mutationFn: () => api.POST("/api/v1/backup-targets/scan"),
    onSuccess: () => toast.success(t("targets.scanned")),
  });
  const actions = (
    <>
      <Can action="backup.create">
        <Button loading={scan.isPending} onClick={() => scan.mutate()}>
          <RefreshCw />
          {t("targets.scan")}
        </Button>
      </Can>
      <Can action="backup.manage_targets">
        <Button variant="primary" onClick={() => setDialog({ name: "add" })}>
          <Plus />
          {t("targets.add")}
        </Button>
      </Can>
    </>
  );
  return (
    <Page>
      <BackupsHeader />
      {scan.error && <Problem error={scan.error} />}
      <Card>
        <CardHeader title={t("targets.title")} description={t("targets.description")} actions={actions} />
        <QueryState query={query}>
          {(targets) => (
            <Table stacked label={t("targets.title")}>
              <thead>
                <tr>
                  <Th>{t("targets.name")}</Th>
                  <Th>{t("targets.kind")}</Th>
                  <Th>{t("targets.location")}</Th>
                  <Th>{t("node.title")}</Th>
                  <Th className="w-20">
                    <span className="sr-only">{t("actions")}</span>
                  </Th>
                </tr>
              </thead>
              <tbody>
                {targets.map((target) => (
                  <TargetRow key={`${target.project}/${target.name}`} target={target} onOpen={setDialog} />
                ))}
              </tbody>
            </Table>
          )}
        </QueryState>
      </Card>
      {dialog?.name === "add" && <AddTargetDialog onClose={close} />}
      {dialog?.name === "key" && <KeyDialog target={dialog.target} onClose={close} />}
      {dialog?.name === "remove" && <RemoveTargetDialog target={dialog.target} onClose={close} />}
    </Page>
  );
}

function TargetRow({ target, onOpen }: { target: Target; onOpen: (dialog: OpenDialog) => void }) {
  const t = useT();
  const { name, project } = target;
  return (
    <tr data-target={name}>
      <Td className="font-medium">
        {name}
        <ProjectBadge project={project} className="ml-2 align-middle" />
      </Td>
      <Td className="text-[13px] text-muted">{t(`targets.kinds.${target.kind}`)}</Td>
      <Td className="font-mono text-xs wrap-anywhere">{target.location}</Td>
      <Td>{name !== "local" && <NodeSchedule target={target} />}</Td>
      <Td data-actions className="whitespace-nowrap text-right">
        <Can action="backup.manage_targets" project={project}>
          <IconButton size="sm" label={t("targets.keyOf", { name })} onClick={() => onOpen({ name: "key", target })}>
            <KeyRound />
          </IconButton>
          {name !== "local" && (
            <IconButton
              size="sm"
              label={t("targets.removeNamed", { name })}
              onClick={() => onOpen({ name: "remove", target })}
            >
              <Trash2 />
            </IconButton>
          )}
        </Can>
      </Td>
    </tr>
  );
}
