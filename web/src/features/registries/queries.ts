import { useQuery } from "@tanstack/react-query";
import { useCan, useProjects } from "@/access";
import { selectedProject } from "@/api/caller";
import { api, IN_ALL_PROJECTS, type Schemas, unwrap } from "@/api/client";
import { queryClient } from "@/api/queries";
import { useStore } from "@/lib/store";

export type Credential = Schemas["RegistryLogin"] & { project: string };

/** Return the query for the credentials of the selected project, or of all that the user may read. */
export function useCredentials() {
  const can = useCan();
  const selected = useStore(selectedProject);
  const all = useProjects().data?.map(({ name }) => name);
  const projects = (selected ? [selected] : all)?.filter((name) => can("registry.read", name));
  return useQuery({
    queryKey: ["registries", projects],
    queryFn: async () => (await Promise.all((projects ?? []).map(listCredentials))).flat(),
    enabled: !!projects,
  });
}

/** Return the request options that select a credential. Without a project, the selected one applies. */
export function selectCredential(registry: string, project?: string) {
  return { params: { path: { registry }, query: { project } } };
}

/** Load the credentials again. No live update announces them. */
export function refreshCredentials(): Promise<void> {
  return queryClient.invalidateQueries({ queryKey: ["registries"] });
}

async function listCredentials(project: string): Promise<Credential[]> {
  const request = { params: { query: { project } }, headers: IN_ALL_PROJECTS };
  return (await unwrap(api.GET("/api/v1/registries", request))).registries.map((each) => ({ ...each, project }));
}
