import { ArrowUpRight } from "lucide-react";
import type { ReactNode } from "react";
import { cn } from "@/lib/cn";
import { isHttpUrl } from "@/lib/url";

/** Show a link that opens in a new tab without access to the console. Anything but HTTP(S) is shown as text. */
export function ExternalLink({
  href,
  className,
  children,
}: {
  href: string;
  className?: string;
  children?: ReactNode;
}) {
  if (!isHttpUrl(href)) return <span className={cn("wrap-anywhere", className)}>{children ?? href}</span>;
  return (
    <a
      href={href}
      target="_blank"
      rel="noopener noreferrer"
      className={cn("link inline-flex min-w-0 max-w-full items-center gap-0.5", className)}
    >
      <span className="truncate">{children ?? href}</span>
      <ArrowUpRight className="size-3.5 shrink-0" />
    </a>
  );
}
