import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link } from "react-router";
import {
  DescriptionList,
  InlineCode,
  PanelSection,
  Problem,
  QueryState,
  RelativeTime,
  SidePanel,
  StatusBadge,
} from "@/components";
import { formatBytes, formatDateTime } from "@/lib/format";
import { useT } from "./locales";
import { type Backup, type Restore, restoresQuery } from "./queries";

/** Show a backup's parts, and its restores and verifications. */
export function BackupPanel({ backup, actions, onClose }: { backup: Backup; actions: ReactNode; onClose: () => void }) {
  const t = useT();
  const restores = useQuery(restoresQuery(backup.id));
  const items = [
    { label: t("owner"), value: backup.resource ? `${backup.app} (${backup.resource.type})` : backup.app },
    { label: t("target"), value: backup.target },
    { label: t("created"), value: `${formatDateTime(backup.created_at)} · ${t(`causes.${backup.cause}`)}` },
    ...(backup.is_imported ? [{ label: t("schedules.retention"), value: t("imported") }] : []),
    { label: t("actor"), value: backup.actor },
    { label: t("checked"), value: backup.checked_at ? <RelativeTime time={backup.checked_at} /> : t("unchecked") },
    { label: t("verified"), value: backup.verified_at ? <RelativeTime time={backup.verified_at} /> : t("never") },
  ];
  return (
    <SidePanel
      title={t("named", { id: backup.id })}
      badge={<StatusBadge kind="deployment" status={backup.status} />}
      actions={actions}
      onClose={onClose}
    >
      {backup.failure && <Problem error={backup.failure} />}
      {backup.notes.map((note) => (
        <p key={note} className="text-[13px] wrap-anywhere text-warning">
          {note}
        </p>
      ))}
      <DescriptionList className="text-[13px]" items={items} />
      {backup.parts.length > 0 && (
        <PanelSection title={t("parts")}>
          <ul aria-label={t("parts")} className="flex flex-col gap-2 text-[13px]">
            {backup.parts.map(({ component, volume, stream, is_consistent }) => (
              <li key={stream.path} className="flex justify-between gap-3">
                <div className="min-w-0 wrap-anywhere">
                  {volume ? t("volumePart", { name: volume }) : t("dumpPart", { name: component })}
                  {!is_consistent && <p className="text-xs text-warning">{t("inconsistent")}</p>}
                </div>
                <span className="whitespace-nowrap text-muted">{formatBytes(stream.size_bytes)}</span>
              </li>
            ))}
          </ul>
        </PanelSection>
      )}
      <PanelSection title={t("history.title")}>
        <QueryState query={restores}>
          {(loaded) =>
            loaded.length ? (
              <ul aria-label={t("history.title")} className="flex flex-col gap-4">
                {loaded.map((restore) => (
                  <RestoreItem key={restore.id} restore={restore} />
                ))}
              </ul>
            ) : (
              <p className="text-[13px] text-muted">{t("history.empty")}</p>
            )
          }
        </QueryState>
      </PanelSection>
    </SidePanel>
  );
}

function RestoreItem({ restore }: { restore: Restore }) {
  const t = useT();
  const { status, previous_backup_id: previous } = restore;
  return (
    <li className="flex flex-col gap-1.5 text-[13px]">
      <div className="flex flex-wrap items-center gap-x-3 gap-y-1">
        <span className="font-medium">
          {restore.verify_only ? t("history.verification") : t("history.restore", { name: restore.app })}
        </span>
        <StatusBadge kind="deployment" status={status} />
        <span className="text-xs text-muted">
          {restore.actor} · <RelativeTime time={restore.created_at} />
        </span>
      </div>
      {status === "running" && <p>{t(`steps.${restore.step}`)}</p>}
      {restore.checks.map(({ component, level }) => (
        <p key={component} className="text-muted">
          {t(`levels.${level}`, { name: component })}
        </p>
      ))}
      {restore.starts_app && status === "succeeded" && <p>{t("history.started", { name: restore.app })}</p>}
      {restore.notes.map((note) => (
        <p key={note}>
          <InlineCode text={note} />
        </p>
      ))}
      {previous && (
        <Link to={`/backups?backup=${previous}`} className="link w-fit underline">
          {t("history.previous", { id: previous })}
        </Link>
      )}
      {restore.failure && <Problem error={restore.failure} />}
    </li>
  );
}
