import { queryOptions } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";
import { loadCaller } from "@/api/live";
import { queryClient } from "@/api/queries";

export type User = Schemas["User"];
export type Binding = Schemas["RoleBinding"];
export type Role = Binding["role"];

/** The roles, from the lowest to the highest. */
export const ROLES = ["viewer", "deployer", "operator", "administrator"] as const satisfies Role[];

/** All users. */
export const usersQuery = queryOptions({
  queryKey: ["users"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/users"))).users,
});

/** The actions of each role, and the permissions that a binding can add. */
export const rolesQuery = queryOptions({
  queryKey: ["roles"],
  queryFn: () => unwrap(api.GET("/api/v1/roles")),
  staleTime: Number.POSITIVE_INFINITY,
});

/** Read a list again after a change, and the user's own permissions, which the change may have affected. */
export async function reloadAccess(list: "users" | "bindings" | "tokens"): Promise<void> {
  await loadCaller();
  // By then, the page is gone if the user may no longer open it.
  setTimeout(() => void queryClient.invalidateQueries({ queryKey: [list] }));
}
