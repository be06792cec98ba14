import { FolderClosed } from "lucide-react";
import { useLayoutEffect } from "react";
import { useCan, useHasProjects, useProjects } from "@/access";
import { type Action, selectedProject } from "@/api/caller";
import { cn } from "@/lib/cn";
import { useStore } from "@/lib/store";
import { Badge } from "./Badge";
import { Field, Select } from "./Form";
import { useT } from "./locales";

/** Show the project of an application or a workload, unless there is only one project. */
export function ProjectBadge({ project, className }: { project: string; className?: string }) {
  const t = useT();
  if (!useHasProjects()) return null;
  return (
    <Badge title={t("projectNamed", { name: project })} data-project={project} className={cn("max-w-40", className)}>
      <FolderClosed className="shrink-0" />
      <span className="truncate">{project}</span>
    </Badge>
  );
}

/**
 * Ask in which project a form creates something, unless there is only one project.
 *
 * The field changes the selected project, which every request carries, and replaces "all projects" with one of them.
 */
export function ProjectField({ action, className }: { action: Action; className?: string }) {
  const t = useT();
  const can = useCan();
  const selected = useStore(selectedProject);
  const hasProjects = useHasProjects();
  const names = (useProjects().data ?? []).map(({ name }) => name).filter((name) => can(action, name));
  const initial = hasProjects && !selected ? (names.find((name) => name === "default") ?? names[0]) : undefined;
  useLayoutEffect(() => {
    if (initial) selectedProject.set(initial);
  }, [initial]);
  if (!hasProjects) return null;
  return (
    <Field label={t("project")} className={className}>
      <Select value={selected ?? ""} onChange={(event) => selectedProject.set(event.target.value)}>
        {names.map((name) => (
          <option key={name}>{name}</option>
        ))}
      </Select>
    </Field>
  );
}
