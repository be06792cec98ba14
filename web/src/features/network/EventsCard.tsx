import { useInfiniteQuery } from "@tanstack/react-query";
import { ScrollText } from "lucide-react";
import { api, unwrap } from "@/api/client";
import {
  Button,
  Card,
  CardHeader,
  CopyCliCommand,
  EmptyState,
  ErrorState,
  LoadingState,
  RelativeTime,
  StatusDot,
  type Tone,
} from "@/components";
import { useT } from "./locales";

const TONES: Record<string, Tone> = {
  "peer.joined": "success",
  "peer.returned": "success",
  "peer.failed": "danger",
  "peer.revoked": "warning",
  "network.ca_rotated": "warning",
  "network.recovery_key_changed": "warning",
  "network.node_revoked": "warning",
};

/** List the node's own events, newest first. */
export function EventsCard() {
  const t = useT();
  const query = useInfiniteQuery({
    queryKey: ["peers", "events"],
    queryFn: ({ pageParam: before }) =>
      unwrap(api.GET("/api/v1/node/events/recent", { params: { query: { before, limit: 50 } } })),
    initialPageParam: undefined as number | undefined,
    getNextPageParam: (page) => page.next_before,
  });
  const events = query.data?.pages.flatMap((page) => page.events);
  return (
    <Card>
      <CardHeader
        title={t("events.title")}
        actions={<CopyCliCommand compact args={["network", "events", "--follow"]} />}
      />
      {query.isPending && <LoadingState />}
      {query.error && !events && <ErrorState error={query.error} onRetry={query.refetch} className="m-4" />}
      {events?.length === 0 && (
        <EmptyState icon={ScrollText} title={t("events.empty")} description={t("events.emptyDescription")} />
      )}
      {!!events?.length && (
        <ol tabIndex={0} aria-label={t("events.title")} className="max-h-96 divide-y overflow-y-auto">
          {events.map(({ id, kind, message, actor, time }) => (
            <li key={id} className="flex items-start gap-2.5 px-4 py-2.5">
              <StatusDot tone={TONES[kind] ?? "neutral"} className="mt-1.75" />
              <div className="min-w-0 flex-1 wrap-anywhere">
                <p className="text-[13px] first-letter:uppercase">{message}</p>
                <p className="mt-0.5 text-xs text-muted">
                  {kind} · {actor}
                </p>
              </div>
              <RelativeTime time={time} className="text-xs text-muted" />
            </li>
          ))}
          {query.hasNextPage && (
            <li className="p-2 text-center">
              <Button
                variant="ghost"
                size="sm"
                loading={query.isFetchingNextPage}
                onClick={() => query.fetchNextPage()}
              >
                {t("events.older")}
              </Button>
            </li>
          )}
        </ol>
      )}
    </Card>
  );
}
