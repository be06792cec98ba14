import { queryOptions, useQuery } from "@tanstack/react-query";
import { useCan } from "@/access";
import { api, IN_ALL_PROJECTS, type Schemas, unwrap, withQuery } from "@/api/client";
import { nodeQuery } from "@/api/queries";
import type { Resource } from "@/features/resources/queries";

export type Model = Schemas["ModelView"];
export type Replica = Schemas["ModelReplica"];

/** The network's models. Nothing announces their load or the replicas of other nodes, so they are also polled. */
export const modelsQuery = queryOptions({
  queryKey: ["resources", "models"],
  queryFn: () => unwrap(api.GET("/api/v1/models")),
  refetchInterval: 3000,
});

/** Return the path of a model's page. The name is not a part of the path, because it may have any slashes and dots. */
export function getModelPath(model: string): string {
  return withQuery("/models", { model });
}

/** Return a function that finds the resource of a replica, if it is on this node and the user may read it. */
export function useServerLookup(): (replica: Replica) => Resource | undefined {
  const can = useCan();
  const node = useQuery(nodeQuery).data?.node;
  const { data: resources } = useQuery({
    queryKey: ["resources", "all-projects"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/resources", { headers: IN_ALL_PROJECTS }))).resources,
    enabled: can("resource.read"),
  });
  return (replica) => (replica.node === node ? resources?.find(({ id }) => id === replica.server) : undefined);
}
