import { useState } from "react";
import { Button, Dialog, Field, Input } from "@/components";
import { useT } from "./locales";
import { checkNewPath } from "./tree";

interface NewFileDialogProps {
  /** The beginning of the suggested path. */
  directory: string;
  existing: ReadonlyMap<string, unknown>;
  onCreate: (path: string) => void;
  onClose: () => void;
}

/** Ask for the path of a new file. */
export function NewFileDialog({ directory, existing, onCreate, onClose }: NewFileDialogProps) {
  const t = useT();
  const [path, setPath] = useState(directory);
  const [submitted, setSubmitted] = useState(false);
  const problem = checkNewPath(path, existing.keys());
  function submit() {
    setSubmitted(true);
    if (problem) return;
    onCreate(path);
    onClose();
  }
  const footer = (
    <>
      <Button onClick={onClose}>{t("cancel")}</Button>
      <Button type="submit" variant="primary">
        {t("create")}
      </Button>
    </>
  );
  return (
    <Dialog open size="sm" onOpenChange={onClose} title={t("newFile")} footer={footer} onSubmit={submit}>
      <Field label={t("path")} hint={t("pathHint")} error={submitted && problem && t(problem)}>
        <Input className="font-mono" maxLength={1024} value={path} onChange={(event) => setPath(event.target.value)} />
      </Field>
    </Dialog>
  );
}
