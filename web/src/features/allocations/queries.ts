import { queryOptions } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";

export type Allocation = Schemas["ResourceAllocation"];

/** Return the query for a page of allocations, newest first. `before` is the `next` of the previous page. */
export function allocationsQuery(includesEnded: boolean, before = "") {
  const query = { ended: includesEnded, before: before || undefined };
  return queryOptions({
    queryKey: ["tasks", "allocations", query],
    queryFn: () => unwrap(api.GET("/api/v1/allocations", { params: { query } })),
  });
}

/** Return the query for one allocation. It lists its members, so it follows the changes of all tasks. */
export function allocationQuery(id: string) {
  return queryOptions({
    queryKey: ["tasks", "allocation", id],
    queryFn: () => unwrap(api.GET("/api/v1/allocations/{allocation_id}", selectAllocation(id))),
  });
}

/** Return the request options that select an allocation. */
export function selectAllocation(id: string) {
  return { params: { path: { allocation_id: id } } };
}
