import { useMutation } from "@tanstack/react-query";
import { Play } from "lucide-react";
import { useState } from "react";
import { useNavigate } from "react-router";
import { api, unwrap } from "@/api/client";
import { Button, Card, CardHeader, CopyCliCommand, Field, Input, Problem, Select } from "@/components";
import { useApp } from "@/features/app/queries";
import { splitCommand } from "@/features/terminal/command";
import { useT } from "./locales";

/** Run a one-off command in a new container of a component, and open the page that follows its output. */
export function CommandCard() {
  const t = useT();
  const app = useApp();
  const navigate = useNavigate();
  const [chosen, setChosen] = useState("");
  const [line, setLine] = useState("");
  const [minutes, setMinutes] = useState("60");
  const component = chosen || app.components[0]?.name || "";
  const words = splitCommand(line);
  const body = { command: words ?? [], timeout_s: Number(minutes) * 60 };
  const params = { path: { app: app.name, component } };
  const run = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/apps/{app}/components/{component}/run", { params, body })),
    onSuccess: ({ id }) => navigate(`/tasks/${id}`),
  });
  return (
    <Card>
      <CardHeader title={t("oneOff.title")} description={t("oneOff.description")} />
      <form
        className="flex flex-col gap-3 p-4"
        onSubmit={(event) => {
          event.preventDefault();
          run.mutate();
        }}
      >
        <div className="grid gap-4 sm:grid-cols-[10rem_1fr_9rem]">
          <Field label={t("oneOff.component")}>
            <Select value={component} onChange={(event) => setChosen(event.target.value)}>
              {app.components.map(({ name }) => (
                <option key={name}>{name}</option>
              ))}
            </Select>
          </Field>
          <Field label={t("oneOff.command")} hint={t("oneOff.hint")} error={!words && t("oneOff.quote")}>
            <Input
              className="font-mono"
              placeholder="python manage.py migrate"
              value={line}
              onChange={(event) => setLine(event.target.value)}
            />
          </Field>
          <Field label={t("oneOff.timeout")} hint={t("oneOff.timeoutHint")}>
            <Input
              required
              type="number"
              min={0}
              value={minutes}
              onChange={(event) => setMinutes(event.target.value)}
            />
          </Field>
        </div>
        {run.error && <Problem error={run.error} />}
        <div className="flex flex-wrap items-center justify-end gap-2">
          <CopyCliCommand
            args={[
              "tasks",
              "jobs",
              "run",
              "--timeout",
              `${minutes}m`,
              "-a",
              app.name,
              component,
              "--",
              ...body.command,
            ]}
          />
          <Button type="submit" loading={run.isPending} disabled={!component || !words?.length}>
            <Play />
            {t("oneOff.submit")}
          </Button>
        </div>
      </form>
    </Card>
  );
}
