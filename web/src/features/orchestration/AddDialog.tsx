import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { Button, Checkbox, Dialog, Field, Input, Problem } from "@/components";
import { isValidName } from "./changes";
import { useT } from "./locales";

interface AddDialogProps {
  /** The names that are in use. */
  taken: readonly string[];
  /** Add the component, given its name and its overrides by field. */
  onAdd: (name: string, fields: Record<string, string>) => Promise<unknown>;
  onClose: () => void;
}

/** Ask for the image, name and port of a new component. */
export function AddDialog({ taken, onAdd, onClose }: AddDialogProps) {
  const t = useT();
  const [form, setForm] = useState({ image: "", name: "", command: "", port: "" });
  const [publish, setPublish] = useState(false);
  const [submitted, setSubmitted] = useState(false);
  const { image, name, command, port } = form;
  const errors = {
    image: !/^\S+$/.test(image.trim()) && t("invalid.image"),
    name: isValidName(name) ? taken.includes(name) && t("invalid.nameTaken", { name }) : t("invalid.name"),
    command: false,
    port: port !== "" && !(/^[1-9]\d*$/.test(port) && Number(port) < 65536) && t("invalid.port"),
  };
  const add = useMutation({
    mutationFn: () =>
      onAdd(name, {
        add: image.trim(),
        ...(command && { command }),
        ...(port && { port, kind: publish ? "web" : "api" }),
        ...(port && publish && { publish: "true" }),
      }),
    onSuccess: onClose,
  });
  const field = (key: keyof typeof form, hint?: string) => (
    <Field label={t(`field.${key}`)} hint={hint} error={(submitted || form[key]) && errors[key]}>
      <Input value={form[key]} onChange={(event) => setForm({ ...form, [key]: event.target.value })} />
    </Field>
  );
  const footer = (
    <>
      <Button onClick={onClose}>{t("cancel")}</Button>
      <Button type="submit" variant="primary" loading={add.isPending}>
        {t("add")}
      </Button>
    </>
  );
  const submit = () => {
    setSubmitted(true);
    if (!Object.values(errors).some(Boolean)) add.mutate();
  };
  return (
    <Dialog open size="sm" onOpenChange={onClose} title={t("addImage")} footer={footer} onSubmit={submit}>
      {field("image", t("hint.newImage"))}
      {field("name", t("hint.name"))}
      {field("command", t("hint.command"))}
      {field("port", t("hint.port"))}
      <Checkbox label={t("publishPort")} checked={publish && !!port} onCheckedChange={setPublish} disabled={!port} />
      {add.error && <Problem error={add.error} />}
    </Dialog>
  );
}
