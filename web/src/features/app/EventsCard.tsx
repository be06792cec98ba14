import { keepPreviousData, useInfiniteQuery } from "@tanstack/react-query";
import { History } from "lucide-react";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Badge,
  Button,
  Card,
  CardHeader,
  EmptyState,
  ErrorState,
  InlineCode,
  LoadingState,
  RelativeTime,
  SearchInput,
  Select,
  Table,
  Td,
  Th,
} from "@/components";
import { useDebounced, useQueryParam } from "@/lib/hooks";
import { getEventTone } from "./events";
import { useT } from "./locales";
import { useApp } from "./queries";

/** List and search an application's events, newest first. */
export function EventsCard() {
  const t = useT();
  const app = useApp();
  const [typed, setTyped] = useQueryParam("search");
  const [component, setComponent] = useQueryParam("component");
  const search = useDebounced(typed);
  const query = useInfiniteQuery({
    queryKey: ["app", app.name, "events", { search, component }],
    queryFn: ({ pageParam: before }) => {
      const params = { path: { app: app.name }, query: { before, search, component: component || undefined } };
      return unwrap(api.GET("/api/v1/apps/{app}/events/recent", { params }));
    },
    initialPageParam: undefined as number | undefined,
    getNextPageParam: (page) => page.next_before,
    placeholderData: keepPreviousData,
  });
  const events = query.data?.pages.flatMap((page) => page.events);
  const components = new Set([...app.components.map(({ name }) => name), ...(component ? [component] : [])]);
  return (
    <Card>
      <CardHeader
        title={t("events.title")}
        actions={
          <>
            <SearchInput
              label={t("events.search")}
              maxLength={255}
              className="w-40 sm:w-56"
              value={typed}
              onChange={(event) => setTyped(event.target.value)}
            />
            <Select
              aria-label={t("component")}
              className="w-38"
              value={component}
              onChange={(event) => setComponent(event.target.value)}
            >
              <option value="">{t("events.allComponents")}</option>
              {[...components].map((name) => (
                <option key={name}>{name}</option>
              ))}
            </Select>
          </>
        }
      />
      {!events &&
        (query.error ? <ErrorState error={query.error} onRetry={query.refetch} className="m-4" /> : <LoadingState />)}
      {events?.length === 0 && (
        <EmptyState
          icon={History}
          title={t("events.empty")}
          description={t(search || component ? "events.noMatchHint" : "events.emptyHint")}
        />
      )}
      {!!events?.length && <EventTable events={events} />}
      {query.hasNextPage && (
        <div className="border-t p-2 text-center">
          <Button variant="ghost" loading={query.isFetchingNextPage} onClick={() => query.fetchNextPage()}>
            {t("events.older")}
          </Button>
        </div>
      )}
    </Card>
  );
}

function EventTable({ events }: { events: readonly Schemas["AppEvent"][] }) {
  const t = useT();
  return (
    <Table stacked label={t("events.title")}>
      <thead>
        <tr>
          <Th>{t("events.time")}</Th>
          <Th>{t("events.kind")}</Th>
          <Th className="w-full">{t("events.message")}</Th>
          <Th>{t("component")}</Th>
          <Th>{t("events.actor")}</Th>
        </tr>
      </thead>
      <tbody>
        {events.map((event) => (
          <tr key={event.id}>
            <Td className="text-muted max-sm:text-xs">
              <RelativeTime time={event.time} />
            </Td>
            <Td>
              <Badge tone={getEventTone(event.kind)} className="font-mono">
                {event.kind}
              </Badge>
            </Td>
            <Td className="min-w-72 wrap-anywhere max-sm:order-last max-sm:basis-full">
              <InlineCode text={event.message} />
            </Td>
            <Td className={event.component ? "whitespace-nowrap" : "text-muted max-sm:hidden"}>
              {event.component || "—"}
            </Td>
            <Td className="whitespace-nowrap text-muted">{event.actor}</Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}
