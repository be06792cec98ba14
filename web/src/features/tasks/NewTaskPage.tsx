import { useQuery } from "@tanstack/react-query";
import { ChevronDown, FileStack } from "lucide-react";
import { useEffect, useState } from "react";
import { Link, useSearchParams } from "react-router";
import { useCan, useHasProjects } from "@/access";
import { selectedProject } from "@/api/caller";
import { api, unwrap } from "@/api/client";
import { Alert, Button, DropdownMenu, LoadingState, MenuItem, Page, PageHeader, QueryState } from "@/components";
import { EMPTY_FORM, fillForm } from "./form";
import { useT } from "./locales";
import { getTemplatePath, selectTask, selectTemplate, type Template, templatesQuery } from "./queries";
import { TaskEditor } from "./TaskEditor";
import { BackLink } from "./TaskParts";
import { ParametersDialog } from "./TemplateDialogs";
import { getRepeatableSpec } from "./tasks";

// What the form starts from is read once, so that a change or a deletion cannot discard the user's input.
const READ_ONCE = { gcTime: 0, staleTime: Number.POSITIVE_INFINITY };

/** Show the form for a new task. It starts from the task `?from=ID` or the template `?template=NAME`, if given. */
export default function NewTaskPage() {
  const t = useT();
  const [params] = useSearchParams();
  const [from, template] = [params.get("from"), params.get("template")];
  return (
    <Page>
      <BackLink />
      <PageHeader title={t("new")} description={t("form.description")} actions={<TemplateMenu />} />
      {from ? (
        <FromTask key={from} id={from} />
      ) : template ? (
        <FromTemplate key={template} name={template} project={params.get("project") ?? "default"} />
      ) : (
        <TaskEditor initial={EMPTY_FORM} />
      )}
    </Page>
  );
}

function TemplateMenu() {
  const t = useT();
  const templates = useQuery(templatesQuery).data;
  if (!templates?.length) return null;
  const trigger = (
    <Button>
      <FileStack />
      {t("templates.start")}
      <ChevronDown />
    </Button>
  );
  return (
    <DropdownMenu trigger={trigger}>
      {templates.map((template) => (
        <MenuItem key={getTemplatePath(template)} asChild>
          <Link to={getTemplatePath(template)} replace>
            {template.name}
            <span className="max-w-40 truncate text-xs text-muted">{template.description}</span>
          </Link>
        </MenuItem>
      ))}
    </DropdownMenu>
  );
}

function FromTask({ id }: { id: string }) {
  const query = useQuery({
    ...READ_ONCE,
    queryKey: ["task-origin", id],
    queryFn: () => unwrap(api.GET("/api/v1/tasks/{task_id}", selectTask(id))),
  });
  useOriginProject(query.data?.project);
  return (
    <QueryState query={query} loading={<LoadingState className="p-0" />}>
      {(task) => <TaskEditor initial={fillForm(getRepeatableSpec(task))} />}
    </QueryState>
  );
}

function FromTemplate({ name, project }: { name: string; project: string }) {
  const query = useQuery({
    ...READ_ONCE,
    queryKey: ["template-origin", project, name],
    queryFn: () => unwrap(api.GET("/api/v1/task-templates/{template}", selectTemplate(name, project))),
  });
  useOriginProject(query.data?.project);
  return (
    <QueryState query={query} loading={<LoadingState className="p-0" />}>
      {(template) => <TemplateEditor template={template} />}
    </QueryState>
  );
}

/** Start in the project of the original, whose secrets and dependencies the form refers to. */
function useOriginProject(project: string | undefined): void {
  const can = useCan();
  const isSelectable = useHasProjects() && can("task.run", project);
  useEffect(() => {
    if (project && isSelectable) selectedProject.set(project);
  }, [project, isSelectable]);
}

function TemplateEditor({ template }: { template: Template }) {
  const t = useT();
  const hasParameters = Object.keys(template.parameters).length > 0;
  const [rendered, setRendered] = useState<Template["spec"]>();
  const [isAsking, setAsking] = useState(hasParameters);
  const isUnfilled = hasParameters && !rendered;
  const action = (
    <Button size="sm" onClick={() => setAsking(true)}>
      {t("templates.fill")}
    </Button>
  );
  return (
    <>
      {isUnfilled && <Alert tone="warning" title={t("templates.unfilled", { name: template.name })} action={action} />}
      <TaskEditor
        key={String(isUnfilled)}
        initial={fillForm(rendered ?? template.spec)}
        template={rendered ? undefined : template}
      />
      {isAsking && <ParametersDialog template={template} onRendered={setRendered} onClose={() => setAsking(false)} />}
    </>
  );
}
