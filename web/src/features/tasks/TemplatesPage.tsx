import { useQuery } from "@tanstack/react-query";
import { FileStack, Trash2 } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import { api } from "@/api/client";
import {
  Badge,
  Button,
  Card,
  ConfirmDialog,
  CopyCliCommand,
  EmptyState,
  IconButton,
  Page,
  ProjectBadge,
  QueryState,
  toast,
} from "@/components";
import { useT } from "./locales";
import { getTemplatePath, selectTemplate, type Template, templatesQuery } from "./queries";
import { NewTaskButton } from "./TaskParts";
import { TasksHeader } from "./TasksHeader";
import { describeProgram } from "./tasks";

/** List the stored templates, to start a task from one or to delete it. */
export default function TemplatesPage() {
  const t = useT();
  const query = useQuery(templatesQuery);
  const [deleting, setDeleting] = useState<Template>();
  const name = deleting?.name ?? "";

  async function remove() {
    await api.DELETE("/api/v1/task-templates/{template}", selectTemplate(name, deleting?.project));
    toast.success(t("templates.deleted", { name }));
  }

  return (
    <Page>
      <TasksHeader />
      <Card>
        <QueryState query={query}>
          {(templates) =>
            templates.length ? (
              <ul aria-label={t("templates.title")} className="divide-y">
                {templates.map((template) => (
                  <TemplateRow
                    key={getTemplatePath(template)}
                    template={template}
                    onDelete={() => setDeleting(template)}
                  />
                ))}
              </ul>
            ) : (
              <EmptyState
                icon={FileStack}
                title={t("templates.empty")}
                description={t("templates.emptyHint")}
                action={<NewTaskButton />}
                className="py-16"
              />
            )
          }
        </QueryState>
      </Card>
      <ConfirmDialog
        open={!!deleting}
        destructive
        onOpenChange={() => setDeleting(undefined)}
        title={t("templates.confirmDelete", { name })}
        description={t("templates.deleteEffect")}
        confirmLabel={t("delete.label")}
        cli={[
          "tasks",
          "templates",
          "rm",
          name,
          ...(deleting?.project === "default" ? [] : ["--project", deleting?.project]),
        ]}
        onConfirm={remove}
      />
    </Page>
  );
}

function TemplateRow({ template, onDelete }: { template: Template; onDelete: () => void }) {
  const t = useT();
  const { name, project, description, spec, parameters } = template;
  const required = Object.keys(parameters).filter((key) => parameters[key] === null);
  return (
    <li className="flex flex-wrap items-center justify-end gap-x-4 gap-y-2 px-4 py-3">
      <div className="flex min-w-0 flex-1 basis-72 flex-col gap-0.5">
        <div className="flex items-center gap-2">
          <h2 className="truncate font-medium">{name}</h2>
          <Badge>{t(`types.${spec.type}`)}</Badge>
          <ProjectBadge project={project} />
        </div>
        {description && <p className="text-[13px] wrap-anywhere">{description}</p>}
        <p className="truncate font-mono text-xs text-muted">{describeProgram(spec).slice(0, 300)}</p>
      </div>
      <div className="flex items-center gap-1">
        <Can action="task.run" project={project}>
          <CopyCliCommand
            compact
            args={["run", "--template", name, ...required.flatMap((key) => ["--param", `${key}=VALUE`])]}
          />
          <IconButton size="sm" label={t("templates.delete", { name })} onClick={onDelete}>
            <Trash2 />
          </IconButton>
          <Button asChild size="sm" className="ml-1">
            <Link to={getTemplatePath(template)} aria-label={t("templates.useNamed", { name })}>
              {t("templates.use")}
            </Link>
          </Button>
        </Can>
      </div>
    </li>
  );
}
