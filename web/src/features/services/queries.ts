import { queryOptions } from "@tanstack/react-query";
import { api, IN_ALL_PROJECTS, type Schemas, unwrap } from "@/api/client";
import { queryClient } from "@/api/queries";

export type Service = Schemas["ServiceEntry"];

/** All services. They are polled because the gateway, not the store, knows the health of their endpoints. */
export const servicesQuery = queryOptions({
  queryKey: ["services", "list"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/services"))).services,
  refetchInterval: 5000,
});

/** Return the query for the kept versions of a service's configuration, newest first. */
export function configsQuery(service: Service) {
  return queryOptions({
    queryKey: ["services", "configs", getServiceId(service), service.config_version],
    queryFn: async () =>
      (await unwrap(api.GET("/api/v1/services/{service}/config/versions", selectService(service)))).versions,
  });
}

/** Return what identifies a service. Its name is unique only within its project. */
export function getServiceId({ project, name }: Service): string {
  return `${project}/${name}`;
}

/** Return the request options that select a service, whichever project is selected. */
export function selectService({ project, name }: Service) {
  return { params: { path: { service: name }, query: { project } }, headers: IN_ALL_PROJECTS };
}

/** Load the services again, and resolve when they are current. */
export function reloadServices(): Promise<void> {
  return queryClient.invalidateQueries({ queryKey: ["services"] });
}
