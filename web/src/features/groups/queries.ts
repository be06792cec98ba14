import { queryOptions } from "@tanstack/react-query";
import { isAllowed } from "@/api/caller";
import { api, type Schemas, unwrap } from "@/api/client";

export type Group = Schemas["Group"];

/** The groups that this node has joined or is invited to, ordered by name. */
export const groupsQuery = queryOptions({
  queryKey: ["groups"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/groups"))).groups,
  enabled: () => isAllowed("group.read"),
});

/** Return the request options that select a group. */
export function selectGroup({ id }: Group) {
  return { params: { path: { group: id } } };
}
