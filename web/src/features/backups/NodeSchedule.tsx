import { KeyRound, Pencil } from "lucide-react";
import { useState } from "react";
import { Can, useProjectOption } from "@/access";
import { api } from "@/api/client";
import { ConfirmDialog, IconButton, RelativeTime } from "@/components";
import { useT } from "./locales";
import { selectTarget, type Target } from "./queries";
import { buildRecurrenceForm, buildScheduleCommand, RecurrenceFields, toRecurrence } from "./RecurrenceFields";
import { KeyDialog } from "./TargetDialogs";

/** Show when the node itself is backed up to a target, with the actions that change that and reveal the key. */
export function NodeSchedule({ target }: { target: Target }) {
  const t = useT();
  const [isEditing, setIsEditing] = useState(false);
  const [showsKey, setShowsKey] = useState(false);
  const { name, node_schedule: schedule } = target;
  return (
    <div className="flex items-center gap-1 text-[13px]">
      <div>
        {schedule?.enabled
          ? t("schedules.every", { count: schedule.every_hours, time: schedule.at })
          : t("schedules.off")}
        {schedule?.succeeded_at && (
          <p className="text-muted">
            {t("node.last")} <RelativeTime time={schedule.succeeded_at} />
          </p>
        )}
        {schedule?.failure && <p className="text-danger">{t("node.failed", { code: schedule.failure })}</p>}
      </div>
      <Can action="node.back_up">
        <IconButton size="sm" label={t("node.edit", { name })} onClick={() => setIsEditing(true)}>
          <Pencil />
        </IconButton>
        {schedule?.succeeded_at && (
          <IconButton size="sm" label={t("node.key", { name })} onClick={() => setShowsKey(true)}>
            <KeyRound />
          </IconButton>
        )}
      </Can>
      {isEditing && (
        <NodeScheduleDialog
          target={target}
          onFirstBackup={() => setShowsKey(true)}
          onClose={() => setIsEditing(false)}
        />
      )}
      {showsKey && !isEditing && <KeyDialog ofNode target={target} onClose={() => setShowsKey(false)} />}
    </div>
  );
}

function NodeScheduleDialog(props: { target: Target; onFirstBackup: () => void; onClose: () => void }) {
  const { target, onFirstBackup, onClose } = props;
  const t = useT();
  const project = useProjectOption(target.project);
  const [form, setForm] = useState(() => buildRecurrenceForm(target.node_schedule));
  async function save() {
    await api.PUT("/api/v1/backup-targets/{target}/node-schedule", {
      ...selectTarget(target),
      body: toRecurrence(form),
    });
    if (form.enabled && !target.node_schedule?.succeeded_at) onFirstBackup();
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("node.edit", { name: target.name })}
      description={t("node.effect")}
      confirmLabel={t("save")}
      cli={[...project, ...buildScheduleCommand(form, ["--node", "--target", target.name])]}
      onConfirm={save}
    >
      <RecurrenceFields form={form} change={(changes) => setForm({ ...form, ...changes })} />
    </ConfirmDialog>
  );
}
