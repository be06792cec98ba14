import { queryOptions } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";

export type EditBranch = Schemas["EditBranch"];

/** The edits that the node holds, with the deployed and the latest commit. */
export function branchQuery(app: string) {
  return queryOptions({
    queryKey: ["app", app, "edits"],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/edits", { params: { path: { app } } })),
  });
}

/** The files of a commit or revision whose paths contain `query`. */
export function filesQuery(app: string, at: string, query = "") {
  return queryOptions({
    queryKey: ["code", app, "files", at, query],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/apps/{app}/files", { params: { path: { app }, query: { at, query } }, signal })),
    staleTime: getStaleTime(at),
  });
}

/** One file of a commit. */
export function fileQuery(app: string, at: string, path: string) {
  return queryOptions({
    queryKey: ["code", app, "file", at, path],
    queryFn: () =>
      unwrap(api.GET("/api/v1/apps/{app}/files/content", { params: { path: { app }, query: { at, path } } })),
    staleTime: getStaleTime(at),
  });
}

/** The files that differ between two commits or revisions. */
export function diffQuery(app: string, from: string, to: string) {
  return queryOptions({
    queryKey: ["code", app, "diff", from, to],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/diff", { params: { path: { app }, query: { from, to } } })),
    staleTime: Math.min(getStaleTime(from), getStaleTime(to)),
  });
}

/** Replace `deployed`, `latest` and `edits` by their commits, so that a view follows them. Revisions never move. */
export function resolveVersion(version: string, branch: EditBranch): string {
  if (version === "deployed") return branch.deployed ?? branch.latest ?? version;
  if (version === "latest") return branch.latest ?? version;
  return version === "edits" ? (branch.head ?? version) : version;
}

/** Return whether a version is the full ID of a commit. */
export function isCommit(version: string): boolean {
  return /^[0-9a-f]{40}$/.test(version);
}

function getStaleTime(version: string): number {
  return isCommit(version) ? Number.POSITIVE_INFINITY : 0;
}
