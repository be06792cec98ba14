import { ChevronDown } from "lucide-react";
import type { Schemas } from "@/api/client";
import { Button, DropdownMenu, MenuItem } from "@/components";
import { type ComponentKind, DRAG_TYPE, KindIcon } from "@/components/graph";
import { useT } from "./locales";

/** The palette's key for any container image. The other keys are those of the catalog. */
export const IMAGE_KEY = "image";

const PROMINENT = ["postgres", "mysql", "redis", "mongo"];
const PRODUCTS: Record<string, string> = {
  postgres: "PostgreSQL",
  mysql: "MySQL",
  redis: "Redis",
  mongo: "MongoDB",
  rabbitmq: "RabbitMQ",
  nats: "NATS",
  memcached: "Memcached",
  mssql: "SQL Server",
  kafka: "Kafka",
  elasticsearch: "Elasticsearch",
  opensearch: "OpenSearch",
  minio: "MinIO",
};

interface PaletteProps {
  services: readonly Schemas["CatalogService"][];
  onAdd: (key: string) => void;
}

/** Show the components that can be added, by dragging them onto the graph or by pressing them. */
export function Palette({ services, onAdd }: PaletteProps) {
  const t = useT();
  const others = services.filter(({ key }) => !PROMINENT.includes(key));
  const item = (key: string, kind: ComponentKind, label: string) => (
    <Button
      key={key}
      draggable
      aria-label={t("addName", { name: label })}
      className="pr-2.5 pl-1.5 text-[13px] enabled:cursor-grab"
      onClick={() => onAdd(key)}
      onDragStart={(event) => event.dataTransfer.setData(DRAG_TYPE, key)}
    >
      <KindIcon kind={kind} className="size-5 rounded-sm *:size-3.5!" />
      {label}
    </Button>
  );
  return (
    <fieldset aria-label={t("palette")} className="min-w-0 flex flex-wrap items-center gap-2 border-b p-2.5">
      {item(IMAGE_KEY, "worker", t("containerImage"))}
      {services.map(({ key, kind }) => PROMINENT.includes(key) && item(key, kind, PRODUCTS[key] ?? key))}
      {others.length > 0 && (
        <DropdownMenu
          trigger={
            <Button variant="ghost" className="px-2 text-[13px]">
              {t("more")}
              <ChevronDown />
            </Button>
          }
        >
          {others.map(({ key, kind }) => (
            <MenuItem key={key} onSelect={() => onAdd(key)}>
              <KindIcon kind={kind} className="size-5 rounded-sm *:size-3.5! *:text-inherit!" />
              {PRODUCTS[key] ?? key}
            </MenuItem>
          ))}
        </DropdownMenu>
      )}
    </fieldset>
  );
}
