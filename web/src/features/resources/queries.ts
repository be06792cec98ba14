import { queryOptions, useQuery } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";
import { queryClient } from "@/api/queries";
import { forgetFailures } from "@/components/RunNotices";

export type Resource = Schemas["ManagedResourceView"];
export type ResourceType = Schemas["ResourceTypeView"];
export type Binding = Schemas["BindingStatus"];

/** The type of an attached model server. */
export const ATTACHED_SERVER_TYPE = "openai";

/** All managed resources. */
export const resourcesQuery = queryOptions({
  queryKey: ["resources", "list"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/resources"))).resources.map(settleCreation),
});

/** The types of resources. They change only when the node restarts. */
export const typesQuery = queryOptions({
  queryKey: ["node", "resource-types"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/resource-types"))).types,
  staleTime: Number.POSITIVE_INFINITY,
});

/** The applications, without those that run resources. */
export const appsQuery = queryOptions({
  queryKey: ["apps", "all"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/apps"))).apps,
});

/** Return the query for one resource. */
export function resourceQuery(name: string) {
  return queryOptions({
    queryKey: ["resources", "one", name],
    queryFn: () => unwrap(api.GET("/api/v1/resources/{resource}", selectResource(name))).then(settleCreation),
  });
}

/** Return the query for the bindings of an application or of a resource. */
export function bindingsQuery(side: "app" | "resource", name: string) {
  return queryOptions({
    queryKey: ["resources", "bindings", side, name],
    async queryFn() {
      const response =
        side === "app"
          ? api.GET("/api/v1/apps/{app}/bindings", { params: { path: { app: name } } })
          : api.GET("/api/v1/resources/{resource}/bindings", selectResource(name));
      return (await unwrap(response)).bindings;
    },
  });
}

/** Return a resource's type, once it is loaded. That of an external resource is only the name of a protocol. */
export function useResourceType(resource: Resource | undefined): ResourceType | undefined {
  return useQuery(typesQuery).data?.find(({ name, kind }) => name === resource?.type && kind === resource.kind);
}

/** Return the query for what can be backed up and moved: applications, and the resources that run as one. */
export function useDataOwners() {
  return useQuery({
    queryKey: ["resources", "data-owners"],
    async queryFn() {
      const [{ apps }, { resources }] = await Promise.all([
        unwrap(api.GET("/api/v1/apps")),
        unwrap(api.GET("/api/v1/resources")),
      ]);
      const hosted = resources.filter(({ kind }) => kind === "template");
      return [
        ...hosted.map(({ id, project }) => ({ name: id, project, kind: "resource" as const })),
        ...apps.map(({ name, project }) => ({ name, project, kind: "app" as const })),
      ];
    },
  });
}

/** Return whether a resource serves AI models. Changing or deleting it also needs `model.manage`. */
export function isModelServer({ model, type }: Resource): boolean {
  return !!model || type === ATTACHED_SERVER_TYPE;
}

/** Return the request options that select a resource. */
export function selectResource(name: string) {
  return { params: { path: { resource: name } } };
}

/** Load the resources again, so that a request's effect shows without waiting for a live update. */
export function refreshResources(): void {
  void queryClient.invalidateQueries({ queryKey: ["resources"] });
}

/** End the notice of a failed creation once the resource is ready, whoever has repaired it. */
function settleCreation(resource: Resource): Resource {
  if (resource.status === "ready") forgetFailures(`create ${resource.id}`);
  return resource;
}
