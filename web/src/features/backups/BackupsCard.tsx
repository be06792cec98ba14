import { useQuery } from "@tanstack/react-query";
import { Archive, ArchiveRestore, ShieldCheck, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can, useCan } from "@/access";
import {
  Button,
  Card,
  CardHeader,
  EmptyState,
  IconButton,
  ProjectBadge,
  QueryState,
  RelativeTime,
  SearchInput,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { describeFailure } from "@/i18n/errors";
import { formatBytes } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { BackUpDialog, DeleteBackupDialog, RestoreDialog, VerifyDialog } from "./BackupDialogs";
import { BackupPanel } from "./BackupPanel";
import { useT } from "./locales";
import { type Backup, backupsQuery, isComplete } from "./queries";

const PAGE_SIZE = 50;
const ACTIONS = {
  verify: { permission: "backup.create", Icon: ShieldCheck, Dialog: VerifyDialog },
  restore: { permission: "backup.restore", Icon: ArchiveRestore, Dialog: RestoreDialog },
  delete: { permission: "backup.manage", Icon: Trash2, Dialog: DeleteBackupDialog },
} as const;

type BackupAction = keyof typeof ACTIONS;

/** List all backups, or those of `app`, with their actions. `?backup=ID` opens one's details. */
export function BackupsCard({ app }: { app?: string }) {
  const can = useCan();
  const t = useT();
  const query = useQuery(backupsQuery(app));
  const [search, setSearch] = useQueryParam("search");
  const [openId, setOpenId] = useQueryParam("backup");
  const [dialog, setDialog] = useQueryParam("dialog");
  const [limit, setLimit] = useState(PAGE_SIZE);
  const [pending, setPending] = useState<{ action: BackupAction; backup: Backup }>();
  const backups = (query.data ?? []).filter((each) => `${each.app} ${each.id}`.includes(search.trim().toLowerCase()));
  const opened = query.data?.find(({ id }) => id === openId);
  const listActions = (backup: Backup) =>
    (Object.keys(ACTIONS) as BackupAction[])
      .filter((action) => (action === "delete" ? backup.status !== "running" : isComplete(backup)))
      .filter((action) => can(ACTIONS[action].permission, backup.project))
      .map((action) => ({ action, Icon: ACTIONS[action].Icon, onClick: () => setPending({ action, backup }) }));
  const actions = (
    <>
      {!app && <SearchInput label={t("search")} value={search} onChange={(event) => setSearch(event.target.value)} />}
      <Can action="backup.create">
        <Button variant={app ? "secondary" : "primary"} size={app ? "sm" : "md"} onClick={() => setDialog("create")}>
          <Archive />
          {t("create.label")}
        </Button>
      </Can>
    </>
  );
  const ActionDialog = pending && ACTIONS[pending.action].Dialog;
  return (
    <Card>
      <CardHeader title={t("title")} actions={actions} />
      <QueryState query={query}>
        {() =>
          backups.length ? (
            <Table stacked label={t("title")}>
              <thead>
                <tr>
                  <Th>{t("backup")}</Th>
                  {!app && <Th>{t("owner")}</Th>}
                  <Th>{t("status")}</Th>
                  <Th>{t("created")}</Th>
                  <Th>{t("target")}</Th>
                  <Th>{t("size")}</Th>
                  <Th className="w-28">
                    <span className="sr-only">{t("actions")}</span>
                  </Th>
                </tr>
              </thead>
              <tbody>
                {backups.slice(0, limit).map((backup) => (
                  <tr key={backup.id} data-backup={backup.id}>
                    <BackupCells backup={backup} showsOwner={!app} onOpen={() => setOpenId(backup.id)} />
                    <Td data-actions className="whitespace-nowrap text-right">
                      {listActions(backup).map(({ action, Icon, onClick }) => (
                        <IconButton
                          key={action}
                          size="sm"
                          label={t(`${action}.named`, { id: backup.id })}
                          onClick={onClick}
                        >
                          <Icon />
                        </IconButton>
                      ))}
                    </Td>
                  </tr>
                ))}
              </tbody>
            </Table>
          ) : (
            <EmptyState icon={Archive} title={t(search ? "noMatch" : "empty")} />
          )
        }
      </QueryState>
      {backups.length > limit && (
        <div className="flex justify-end border-t px-4 py-2">
          <Button size="sm" onClick={() => setLimit(limit + PAGE_SIZE)}>
            {t("showOlder")}
          </Button>
        </div>
      )}
      {opened && (
        <BackupPanel
          backup={opened}
          onClose={() => setOpenId("")}
          actions={listActions(opened).map(({ action, Icon, onClick }) => (
            <Button key={action} size="sm" onClick={onClick}>
              <Icon />
              {t(`${action}.label`)}
            </Button>
          ))}
        />
      )}
      {dialog === "create" && can("backup.create") && <BackUpDialog app={app} onClose={() => setDialog("")} />}
      {ActionDialog && <ActionDialog backup={pending.backup} onClose={() => setPending(undefined)} />}
    </Card>
  );
}

function BackupCells({ backup, showsOwner, onOpen }: { backup: Backup; showsOwner: boolean; onOpen: () => void }) {
  const t = useT();
  const { failure, verified_at } = backup;
  const checkedAt = verified_at ?? backup.checked_at;
  return (
    <>
      <Td>
        <button type="button" className="font-mono text-[13px] font-medium hover:underline" onClick={onOpen}>
          {backup.id}
        </button>
      </Td>
      {showsOwner && (
        <Td>
          {backup.app}
          <ProjectBadge project={backup.project} className="ml-2 align-middle" />
        </Td>
      )}
      <Td className="text-xs text-muted">
        <StatusBadge kind="deployment" status={backup.status} />
        {failure ? (
          <p className="mt-1 line-clamp-2 max-w-xs wrap-anywhere">{describeFailure(failure)}</p>
        ) : (
          checkedAt && (
            <p className="mt-1">
              {t(verified_at ? "verified" : "checked")} <RelativeTime time={checkedAt} />
            </p>
          )
        )}
        {backup.parts.some(({ is_consistent }) => !is_consistent) && (
          <p className="mt-1 text-warning">{t("inconsistent")}</p>
        )}
      </Td>
      <Td className="text-[13px]">
        <RelativeTime time={backup.created_at} />
        <p className="text-xs text-muted">{t(`causes.${backup.cause}`)}</p>
      </Td>
      <Td className="text-[13px] text-muted">{backup.target}</Td>
      <Td className="whitespace-nowrap text-[13px] text-muted">
        {isComplete(backup) && formatBytes(backup.size_bytes)}
      </Td>
    </>
  );
}
