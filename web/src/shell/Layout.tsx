import { useEffect, useRef, useState } from "react";
import { useLocation, useMatch, useNavigation, useNavigationType } from "react-router";
import { Toaster } from "sonner";
import { caller } from "@/api/caller";
import { token } from "@/api/token";
import { useStore } from "@/lib/store";
import { ConnectionBanner } from "./ConnectionBanner";
import { useT } from "./locales";
import { PageGuard } from "./PageGuard";
import { PhoneHeader } from "./PhoneHeader";
import { CommandPalette } from "./palette/CommandPalette";
import { SectionPages } from "./SectionPages";
import { Sidebar } from "./Sidebar";
import { SignInPage } from "./SignInPage";
import { StepDialog } from "./StepDialog";

/** Show the current page with the navigation, or the sign-in page. */
export function Layout() {
  const isSignedIn = useStore(token) !== null;
  const who = useStore(caller);
  if (!isSignedIn) return <SignInPage />;
  return who ? <SignedInLayout key={who.name} /> : <ConnectionBanner />;
}

function SignedInLayout() {
  const t = useT();
  const [isPaletteOpen, setPaletteOpen] = useState(false);
  const isLoading = useNavigation().state === "loading";
  const main = usePageFocus();
  // An application has its own tabs, and a phone has no room for both.
  const isApplication = useMatch("/apps/:app/*") !== null;
  return (
    <div className="flex min-h-dvh flex-col lg:pl-56">
      <header className="sticky top-0 z-30">
        <button
          type="button"
          onClick={() => main.current?.focus()}
          className="fixed top-2 left-2 z-50 -translate-y-16 rounded-md bg-primary px-3 py-2 font-medium text-white focus:translate-y-0"
        >
          {t("nav.skip")}
        </button>
        <div className="fixed inset-y-0 left-0 w-56 border-r bg-surface max-lg:hidden">
          <Sidebar onSearch={() => setPaletteOpen(true)} />
        </div>
        <PhoneHeader onSearch={() => setPaletteOpen(true)} />
        <ConnectionBanner />
        {isLoading && <div className="fixed inset-x-0 top-0 h-0.5 animate-pulse bg-primary" />}
      </header>
      {!isApplication && <SectionPages className="flex-wrap border-b bg-surface px-2 py-1 lg:hidden" />}
      <main
        ref={main}
        tabIndex={-1}
        className="mx-auto flex w-full max-w-[100rem] flex-1 flex-col p-4 outline-none lg:px-8 lg:py-6"
      >
        <PageGuard />
        <div id="overlays" />
      </main>
      <CommandPalette open={isPaletteOpen} onOpenChange={setPaletteOpen} />
      <StepDialog />
      <Toaster containerAriaLabel={t("notifications")} className="pointer-events-auto" />
    </div>
  );
}

/** After a navigation, scroll to the top and move focus to the content, unless it is already there. */
function usePageFocus() {
  const main = useRef<HTMLElement>(null);
  const { pathname } = useLocation();
  const isHistoryStep = useNavigationType() === "POP";
  const shown = useRef(pathname);
  useEffect(() => {
    if (shown.current === pathname) return;
    shown.current = pathname;
    if (!isHistoryStep) window.scrollTo(0, 0);
    if (!main.current?.contains(document.activeElement)) main.current?.focus({ preventScroll: true });
  }, [pathname, isHistoryStep]);
  return main;
}
