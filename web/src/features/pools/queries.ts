import { queryOptions } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";

export type Pool = Schemas["PoolStatus"];

/** All pools with their summed capacity, ordered by name. */
export const poolsQuery = queryOptions({
  queryKey: ["pools"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/pools"))).pools,
});

/** Return the request options that select a pool. */
export function selectPool(name: string) {
  return { params: { path: { pool: name } } };
}
