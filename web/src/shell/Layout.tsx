import { NavLink, Outlet } from "react-router";
import { Toaster } from "sonner";
import { useT } from "./locales";
import { NAVIGATION } from "./navigation";

/** Show the sidebar and the current page. */
export function Layout() {
  const t = useT();
  return (
    <div className="flex min-h-dvh flex-col lg:pl-56">
      <nav
        aria-label={t("nav.label")}
        className="fixed inset-y-0 left-0 hidden w-56 flex-col gap-0.5 border-r bg-surface p-3 lg:flex"
      >
        {NAVIGATION.map(({ name, to, icon: Icon }) => (
          <NavLink
            key={to}
            to={to}
            end={to === "/"}
            className="flex h-8 items-center gap-2.5 rounded-md px-2 font-medium text-muted aria-[current=page]:bg-subtle aria-[current=page]:text-fg"
          >
            <Icon className="size-4" />
            {t(`nav.${name}`)}
          </NavLink>
        ))}
      </nav>
      <main className="mx-auto flex w-full max-w-[90rem] flex-1 flex-col p-4 lg:px-8 lg:py-6">
        <Outlet />
        <div id="overlays" />
      </main>
      <Toaster />
    </div>
  );
}
