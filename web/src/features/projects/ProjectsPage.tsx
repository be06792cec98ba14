import { Pencil, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can, useCan, useProjects } from "@/access";
import { selectedProject } from "@/api/caller";
import { api, type Schemas } from "@/api/client";
import { queryClient } from "@/api/queries";
import {
  Button,
  Card,
  ConfirmDialog,
  Field,
  IconButton,
  Input,
  Page,
  QueryState,
  RelativeTime,
  Table,
  Td,
  Th,
  toast,
} from "@/components";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import { ProjectsHeader } from "./ProjectsHeader";

type Project = Schemas["Project"];

/** List the user's projects. `?dialog=create` opens the dialog that creates one. */
export default function ProjectsPage() {
  const t = useT();
  const can = useCan();
  const query = useProjects();
  const [dialog, setDialog] = useQueryParam("dialog");
  const [edited, setEdited] = useState<Project>();
  const [deleted, setDeleted] = useState<Project>();
  const createButton = can("project.manage") && (
    <Button variant="primary" onClick={() => setDialog("create")}>
      <Plus />
      {t("create.title")}
    </Button>
  );
  return (
    <Page>
      <ProjectsHeader actions={createButton} />
      <Card>
        <QueryState query={query}>
          {(projects) => (
            <Table stacked label={t("title")}>
              <thead>
                <tr>
                  <Th>{t("name")}</Th>
                  <Th className="w-1/2">{t("about")}</Th>
                  <Th>{t("created")}</Th>
                  <Th>
                    <span className="sr-only">{t("actions")}</span>
                  </Th>
                </tr>
              </thead>
              <tbody>
                {projects.map((project) => (
                  <ProjectRow
                    key={project.name}
                    project={project}
                    onEdit={() => setEdited(project)}
                    onDelete={() => setDeleted(project)}
                  />
                ))}
              </tbody>
            </Table>
          )}
        </QueryState>
      </Card>
      {dialog === "create" && can("project.manage") && <ProjectDialog onClose={() => setDialog("")} />}
      {edited && <ProjectDialog project={edited} onClose={() => setEdited(undefined)} />}
      {deleted && <DeleteDialog name={deleted.name} onClose={() => setDeleted(undefined)} />}
    </Page>
  );
}

function ProjectRow({ project, onEdit, onDelete }: { project: Project; onEdit: () => void; onDelete: () => void }) {
  const t = useT();
  const { name } = project;
  return (
    <tr>
      <Td className="font-medium">{name}</Td>
      <Td className="wrap-anywhere">{project.description}</Td>
      <Td className="text-muted">
        <RelativeTime time={project.created_at} />
      </Td>
      <Td data-actions className="whitespace-nowrap text-right">
        <Can action="project.configure" project={name}>
          <IconButton size="sm" label={t("edit", { name })} onClick={onEdit}>
            <Pencil />
          </IconButton>
        </Can>
        {name !== "default" && (
          <Can action="project.manage">
            <IconButton size="sm" label={t("delete.title", { name })} onClick={onDelete}>
              <Trash2 />
            </IconButton>
          </Can>
        )}
      </Td>
    </tr>
  );
}

function ProjectDialog({ project, onClose }: { project?: Project; onClose: () => void }) {
  const t = useT();
  const [name, setName] = useState(project?.name ?? "");
  const [description, setDescription] = useState(project?.description ?? "");
  async function save() {
    if (project) {
      await api.PATCH("/api/v1/projects/{project}", { params: { path: { project: name } }, body: { description } });
    } else {
      await api.POST("/api/v1/projects", { body: { name, description } });
      toast.success(t("create.done", { name }));
    }
    await queryClient.invalidateQueries({ queryKey: ["projects"] });
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={project ? t("edit", { name }) : t("create.title")}
      confirmLabel={t(project ? "save" : "create.label")}
      cli={["admin", "projects", project ? "set" : "create", name, "--description", description]}
      onConfirm={save}
    >
      {!project && (
        <Field label={t("name")} hint={t("nameHint")}>
          <Input
            required
            pattern="[a-z0-9]([a-z0-9\-]*[a-z0-9])?"
            maxLength={40}
            autoCapitalize="none"
            value={name}
            onChange={(event) => setName(event.target.value.trim())}
          />
        </Field>
      )}
      <Field label={t("about")}>
        <Input maxLength={200} value={description} onChange={(event) => setDescription(event.target.value)} />
      </Field>
    </ConfirmDialog>
  );
}

function DeleteDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const t = useT();
  async function remove() {
    await api.DELETE("/api/v1/projects/{project}", { params: { path: { project: name } } });
    if (selectedProject.get() === name) selectedProject.set(null);
    await queryClient.invalidateQueries({ queryKey: ["projects"] });
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("delete.title", { name })}
      description={t("delete.effect")}
      confirmLabel={t("delete.label")}
      confirmText={name}
      cli={["admin", "projects", "rm", name]}
      onConfirm={remove}
    />
  );
}
