import { Link } from "react-router";
import { cn } from "@/lib/cn";
import { useT } from "./locales";
import { useSections } from "./navigation";

/** Link to the pages of the open section, if it has several. */
export function SectionPages({ className }: { className: string }) {
  const t = useT();
  const section = useSections().find(({ isCurrent }) => isCurrent);
  if (!section || section.pages.length < 2) return null;
  return (
    <nav aria-label={t(`nav.${section.name}`)} className={cn("flex", className)}>
      {section.pages.map(({ name, to, isCurrent }) => (
        <Link
          key={to}
          to={to}
          aria-current={isCurrent ? "page" : undefined}
          className="flex h-8 items-center whitespace-nowrap rounded-md px-2 text-[13px] text-muted hover:bg-subtle hover:text-fg aria-[current]:bg-subtle aria-[current]:font-medium aria-[current]:text-fg lg:h-7"
        >
          {t(`nav.${name}`)}
        </Link>
      ))}
    </nav>
  );
}
