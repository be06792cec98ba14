import { useQuery } from "@tanstack/react-query";
import { Upload, X } from "lucide-react";
import { useRef } from "react";
import { Button, Checkbox, IconButton, InlineCode, Input, Problem, Select } from "@/components";
import { FieldSet, type FormState } from "./FormFields";
import { useT } from "./locales";
import { candidatesQuery } from "./queries";
import { getTaskName } from "./tasks";
import type { useUpload } from "./useUpload";

/** Show a task's inputs, which are uploaded files or the outputs of other tasks, and whether it keeps its outputs. */
export function FileFields({
  state: { form, change },
  upload,
}: {
  state: FormState;
  upload: ReturnType<typeof useUpload>;
}) {
  const t = useT();
  const picker = useRef<HTMLInputElement>(null);
  const { inputs } = form;
  const producers = (useQuery(candidatesQuery).data ?? []).filter(({ spec }) => spec.outputs);
  return (
    <>
      <FieldSet label={t("fields.inputs")} hint={t("hints.inputs")}>
        {inputs.map((input, index) => (
          <div key={index} className="grid grid-cols-[3fr_2fr_auto] items-center gap-2">
            <Input
              aria-label={t("form.inputPath", { number: index + 1 })}
              placeholder="."
              className="font-mono text-[13px]"
              value={input.name}
              onChange={(event) => change({ inputs: inputs.with(index, { ...input, name: event.target.value }) })}
            />
            <span className="truncate text-xs text-muted">
              {input.task ? t("form.outputsOf", { name: input.task }) : t("form.uploaded")}
            </span>
            <IconButton
              label={t("form.removeInput", { number: index + 1 })}
              onClick={() => change({ inputs: inputs.toSpliced(index, 1) })}
            >
              <X />
            </IconButton>
          </div>
        ))}
        <div className="flex flex-wrap gap-2">
          <input
            ref={picker}
            type="file"
            multiple
            hidden
            onChange={(event) => {
              upload.mutate([...(event.target.files ?? [])]);
              // Otherwise, choosing the same file again would go unnoticed.
              event.target.value = "";
            }}
          />
          <Button loading={upload.isPending} onClick={() => picker.current?.click()}>
            <Upload />
            {t("form.upload")}
          </Button>
          {producers.length > 0 && (
            <Select
              aria-label={t("form.addOutputs")}
              value=""
              onChange={({ target: { value } }) => {
                const name = producers.find(({ id }) => id === value)?.spec.name ?? value;
                change({ inputs: [...inputs, { name, task: value }] });
              }}
            >
              <option value="">{t("form.addOutputs")}</option>
              {producers.map((task) => (
                <option key={task.id} value={task.id}>
                  {[getTaskName(task), task.spec.name && task.id].filter(Boolean).join(" · ")}
                </option>
              ))}
            </Select>
          )}
        </div>
        {upload.error && <Problem error={upload.error} />}
      </FieldSet>
      <div className="flex flex-col gap-1">
        <Checkbox
          label={t("fields.outputs")}
          checked={form.outputs}
          onCheckedChange={(outputs) => change({ outputs })}
        />
        <p className="text-xs text-muted">
          <InlineCode text={t("hints.outputs")} />
        </p>
      </div>
    </>
  );
}
