import { useMutation } from "@tanstack/react-query";
import { Compass, Lock, type LucideIcon, RotateCw, TriangleAlert } from "lucide-react";
import type { ReactNode } from "react";
import { Link, useRouteError } from "react-router";
import type { Action } from "@/api/caller";
import { loadCaller } from "@/api/live";
import { Button } from "@/components/Button";
import { Problem } from "@/components/Problem";
import { useDocumentTitle } from "@/lib/hooks";
import { isLoadFailure } from "@/lib/retry";
import { useT } from "./locales";

/** Show why a page could not be loaded or rendered. */
export function ErrorPage() {
  const t = useT();
  const error = useRouteError();
  const kind = isLoadFailure(error) ? "loadFailed" : "crashed";
  return (
    <Notice icon={TriangleAlert} title={t(`${kind}.title`)} description={t(`${kind}.description`)}>
      {kind === "crashed" && <Problem error={error} className="w-full" />}
      <Button variant="primary" onClick={() => location.reload()}>
        <RotateCw />
        {t("reload")}
      </Button>
    </Notice>
  );
}

/** Say that no page has this address. */
export function NotFoundPage() {
  const t = useT();
  return (
    <Notice icon={Compass} title={t("notFound.title")} description={t("notFound.description")}>
      <Button asChild>
        <Link to="/">{t("notFound.action")}</Link>
      </Button>
    </Notice>
  );
}

/** Say that the user lacks the permission for a page. */
export function ForbiddenPage({ action }: { action: Action }) {
  const t = useT();
  return (
    <Notice icon={Lock} title={t("forbidden.title")} description={t("forbidden.description", { action })}>
      <Button asChild>
        <Link to="/">{t("notFound.action")}</Link>
      </Button>
    </Notice>
  );
}

/** Tell a user without any role what to do. */
export function NoRolePage({ name }: { name: string }) {
  const t = useT();
  const check = useMutation({ mutationFn: loadCaller });
  return (
    <Notice icon={Lock} title={t("noAccess.title")} description={t("noAccess.description", { name })}>
      <Button loading={check.isPending} onClick={() => check.mutate()}>
        <RotateCw />
        {t("noAccess.check")}
      </Button>
    </Notice>
  );
}

function Notice({
  icon: Icon,
  title,
  description,
  children,
}: {
  icon: LucideIcon;
  title: string;
  description: string;
  children: ReactNode;
}) {
  useDocumentTitle(title);
  return (
    <div className="m-auto flex max-w-lg flex-col items-center gap-4 px-4 py-16 text-center">
      <span className="grid size-12 place-items-center rounded-xl border bg-surface text-muted">
        <Icon className="size-6" />
      </span>
      <div>
        <h1 className="text-xl font-semibold tracking-tight">{title}</h1>
        <p className="mt-1 text-muted">{description}</p>
      </div>
      {children}
    </div>
  );
}
