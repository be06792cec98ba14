import { useQuery } from "@tanstack/react-query";
import { createContext, type ReactNode, use, useLayoutEffect } from "react";
import { type Action, caller, permits, selectedProject } from "@/api/caller";
import { api, unwrap } from "@/api/client";
import type { CliArgument } from "@/lib/cli";
import { useStore } from "@/lib/store";
import { findPageAction } from "./pages";

const ScopeContext = createContext<string | null>(null);

/**
 * Return a function that says whether the user may perform an action.
 *
 * Its project defaults to that of the enclosing `ProjectScope`, then to the selected one, then to any project.
 */
export function useCan(): (action: Action, project?: string) => boolean {
  const who = useStore(caller);
  const selected = useStore(selectedProject);
  const scope = use(ScopeContext) ?? selected;
  return (action, project) => permits(who, action, project ?? scope);
}

/** Return a function that says whether the user may open the page at a path. */
export function useCanOpen(): (path: string, project?: string) => boolean {
  const can = useCan();
  return (path, project) => {
    const action = findPageAction(path);
    return !action || can(action, project);
  };
}

/** Show the children only if the user may perform an action. */
export function Can({ action, project, children }: { action: Action; project?: string; children: ReactNode }) {
  return useCan()(action, project) ? children : null;
}

/** Check permissions in the project of the resource that a page shows. Another selected project is replaced by it. */
export function ProjectScope({ project, children }: { project: string; children: ReactNode }) {
  const selected = useStore(selectedProject);
  const isForeign = selected !== null && selected !== project;
  // The selection narrows every request, so the page would otherwise miss its own domains, volumes and secrets.
  useLayoutEffect(() => {
    if (isForeign) selectedProject.set(project);
  }, [isForeign, project]);
  return <ScopeContext value={project}>{children}</ScopeContext>;
}

/** Return the query for the projects that the user has access to, whichever one is selected. */
export function useProjects() {
  return useQuery({
    queryKey: ["projects"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/projects"))).projects,
    enabled: permits(useStore(caller), "project.read", null),
  });
}

/** Return whether there is a project to choose. If not, pages do not mention projects. */
export function useHasProjects(): boolean {
  return (useProjects().data?.length ?? 0) > 1;
}

/** Return the option that names a project in a command, unless there is only one project. */
export function useProjectOption(project: string | undefined): CliArgument[] {
  return useHasProjects() && project ? ["--project", project] : [];
}
