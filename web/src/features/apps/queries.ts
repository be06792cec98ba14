import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "@/api/client";
import { FILTERS, type Filter } from "./filters";

/** Divisible by every number of columns, so that a row is on one page. */
export const PAGE_SIZE = 48;

export interface Criteria {
  search: string;
  filter: Filter;
  order: "name" | "updated";
}

/** Load the matching applications: all of them, or a range. */
export function fetchApps({ search, filter, order }: Criteria, range: { offset?: number; limit?: number } = {}) {
  return unwrap(
    api.GET("/api/v1/apps", { params: { query: { search, status: [...FILTERS[filter]], order, ...range } } }),
  );
}

/** One page of the matching applications, counted from 0. */
export function pageQuery(criteria: Criteria, page: number) {
  return queryOptions({
    queryKey: ["apps", "page", criteria, page],
    queryFn: () => fetchApps(criteria, { offset: page * PAGE_SIZE, limit: PAGE_SIZE }),
  });
}
