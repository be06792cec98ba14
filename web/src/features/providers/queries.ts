import { queryOptions, useMutation } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";
import { queryClient } from "@/api/queries";
import { toast } from "@/components";
import { useT } from "./locales";

export type Provider = Schemas["ComputeResource"];

/** All providers. They are polled because their usage changes without a notice. */
export const providersQuery = queryOptions({
  queryKey: ["providers", "details"],
  queryFn: async () => (await unwrap(api.GET("/api/resources"))).resources,
  refetchInterval: 10_000,
});

/** The instances of each component, and the active tasks, on each provider. Notices cover only the instances. */
export const workloadsQuery = queryOptions({
  queryKey: ["apps", "workloads"],
  queryFn: () => unwrap(api.GET("/api/v1/workloads")),
  refetchInterval: 5000,
});

/** Load the providers again, and resolve when they are current. */
export function reloadProviders(): Promise<void> {
  return queryClient.invalidateQueries({ queryKey: ["providers"] });
}

/** Return the request options that select a provider. */
export function selectProvider(id: string) {
  return { params: { path: { provider_id: id } } };
}

/** Return a mutation that measures providers now, and reports each one that fails or is not connected. */
export function useRefresh() {
  const t = useT();
  return useMutation({
    mutationFn: (ids: readonly string[]) => Promise.all(ids.map(refreshProvider)),
    async onSuccess(results) {
      await reloadProviders();
      const count = results.filter(Boolean).length;
      if (count) toast.success(t("refreshed", { count }));
    },
  });
}

/** Return why a provider is not connected, in the form that `Problem` shows. */
export function describeProblem({ id, problem, hint }: Pick<Provider, "id" | "problem" | "hint">) {
  return { code: "ProviderUnavailable", message: problem, hint, where: id };
}

async function refreshProvider(id: string): Promise<boolean> {
  try {
    const provider = await unwrap(api.POST("/api/v1/providers/{provider_id}/refresh", selectProvider(id)));
    if (provider.status === "connected") return true;
    toast.error(describeProblem(provider));
  } catch (error) {
    toast.error(error);
  }
  return false;
}

/** Return whether the node's configuration defines the provider, so that the console cannot edit it. */
export function isConfigured(provider: Provider): boolean {
  return !provider.node_id && !provider.is_registered;
}

/** The stored state of each provider, which says whether it is cordoned. */
export const providerStatesQuery = queryOptions({
  queryKey: ["providers", "states"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/providers"))).providers,
});
