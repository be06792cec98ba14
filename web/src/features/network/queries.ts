import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { api, unwrap } from "@/api/client";
import { queryClient } from "@/api/queries";
import { providersQuery, workloadsQuery } from "../providers/queries";
import { buildNodes, isLive, type NetworkNode } from "./nodes";

/** Load and latencies change without a notice. */
const MEASURE_INTERVAL_MS = 15_000;

/** Return the query of this node's membership and peers, and the nodes with what runs on them. */
export function useNetwork() {
  const query = useQuery({
    queryKey: ["peers", "network"],
    async queryFn() {
      const [membership, list] = await Promise.all([
        unwrap(api.GET("/api/v1/network")),
        unwrap(api.GET("/api/v1/peers")),
      ]);
      return { membership, ...list };
    },
    refetchInterval: MEASURE_INTERVAL_MS,
  });
  const liveCount = query.data?.peers.filter(isLive).length ?? 0;
  // Not below "peers": a probe waits for failing peers, and must not run again for every notice.
  const { data: links } = useQuery({
    queryKey: ["latencies", liveCount],
    queryFn: async () => (await unwrap(api.GET("/api/v1/topology", { params: { query: { probe: true } } }))).links,
    enabled: liveCount > 0,
    refetchInterval: MEASURE_INTERVAL_MS,
    placeholderData: keepPreviousData,
  });
  const { data: leases } = useQuery({
    queryKey: ["leases"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/leases"))).leases,
    enabled: !!query.data && query.data.membership.role !== "none",
    refetchInterval: MEASURE_INTERVAL_MS,
  });
  const { data: providers } = useQuery(providersQuery);
  const workloads = useQuery(workloadsQuery).data?.workloads;
  const nodes: NetworkNode[] = query.data ? buildNodes({ ...query.data, links, providers, workloads, leases }) : [];
  return { query, nodes };
}

/** Wait for a request that changes the network, and load the network again even if it failed halfway. */
export async function changeNetwork<T>(request: Promise<{ data?: T }>): Promise<T> {
  try {
    return await unwrap(request);
  } finally {
    // Not awaited: the dialog that made the change should close before the page behind it changes.
    void queryClient.invalidateQueries({ queryKey: ["peers"] });
  }
}
