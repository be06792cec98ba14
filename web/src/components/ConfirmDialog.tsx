import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import type { CliArgument } from "@/lib/cli";
import { Button } from "./Button";
import { CopyCliCommand } from "./Copy";
import { Dialog, type DialogProps } from "./Dialog";
import { Field, Input } from "./Form";
import { useT } from "./locales";
import { Problem } from "./Problem";

interface ConfirmDialogProps extends Omit<DialogProps, "footer" | "onSubmit"> {
  confirmLabel: string;
  /** Perform the action. The dialog closes when it resolves, and shows the error when it rejects. */
  onConfirm: () => unknown;
  destructive?: boolean;
  disabled?: boolean;
  /** Text that the user must type first, for actions that lose data. */
  confirmText?: string;
  /** Arguments of the equivalent `iarnet` command. */
  cli?: readonly CliArgument[];
}

/** Ask for confirmation, then perform an action. */
export function ConfirmDialog(props: ConfirmDialogProps) {
  return props.open ? <OpenConfirmDialog {...props} /> : null;
}

function OpenConfirmDialog(props: ConfirmDialogProps) {
  const { confirmLabel, onConfirm, destructive, disabled, confirmText, cli, children, ...dialog } = props;
  const t = useT();
  const [typed, setTyped] = useState("");
  const action = useMutation({ mutationFn: async () => onConfirm(), onSuccess: () => dialog.onOpenChange(false) });
  const footer = (
    <>
      {cli && <CopyCliCommand args={cli} className="mr-auto -ml-2" />}
      <Button onClick={() => dialog.onOpenChange(false)}>{t("cancel")}</Button>
      <Button
        type="submit"
        variant={destructive ? "danger" : "primary"}
        loading={action.isPending}
        disabled={disabled || (!!confirmText && typed !== confirmText)}
      >
        {confirmLabel}
      </Button>
    </>
  );
  return (
    <Dialog size="sm" {...dialog} footer={footer} onSubmit={() => action.mutate()}>
      {children}
      {confirmText && (
        <Field label={t("typeToConfirm", { text: confirmText })}>
          <Input value={typed} onChange={(event) => setTyped(event.target.value)} />
        </Field>
      )}
      {action.error && (
        <div ref={reveal}>
          <Problem error={action.error} />
        </div>
      )}
    </Dialog>
  );
}

/** Scroll to an error, which a long form would otherwise hide. */
function reveal(element: HTMLElement | null): void {
  element?.scrollIntoView({ block: "nearest" });
}
