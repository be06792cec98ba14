import { Menu, Search, X } from "lucide-react";
import { Dialog } from "radix-ui";
import { useState } from "react";
import { Link } from "react-router";
import { Button } from "@/components/Button";
import { Logo } from "./Logo";
import { useT } from "./locales";
import { NewMenu } from "./NewMenu";
import { Sidebar } from "./Sidebar";

/** Show the bar that replaces the sidebar on narrow screens, and opens it as a drawer. */
export function PhoneHeader({ onSearch }: { onSearch: () => void }) {
  const t = useT();
  const [open, setOpen] = useState(false);
  return (
    <div className="flex h-12 items-center gap-1 border-b bg-surface px-2 lg:hidden">
      <Dialog.Root open={open} onOpenChange={setOpen}>
        <Dialog.Trigger asChild>
          <Button variant="ghost" aria-label={t("nav.open")} className="size-10 px-0">
            <Menu />
          </Button>
        </Dialog.Trigger>
        <Dialog.Portal>
          <Dialog.Overlay className="fixed inset-0 z-50 bg-black/50" />
          <Dialog.Content
            aria-describedby={undefined}
            className="fixed inset-y-0 left-0 z-50 w-68 border-r bg-surface shadow-2xl outline-none"
          >
            <Dialog.Title className="sr-only">{t("nav.label")}</Dialog.Title>
            <Dialog.Close asChild>
              <Button variant="ghost" aria-label={t("nav.close")} className="absolute top-4 right-3 w-8 px-0">
                <X />
              </Button>
            </Dialog.Close>
            <Sidebar
              onNavigate={() => setOpen(false)}
              onSearch={() => {
                setOpen(false);
                onSearch();
              }}
            />
          </Dialog.Content>
        </Dialog.Portal>
      </Dialog.Root>
      <Link to="/" className="flex rounded-md">
        <Logo />
      </Link>
      <Button variant="ghost" aria-label={t("palette.open")} className="ml-auto size-10 px-0" onClick={onSearch}>
        <Search />
      </Button>
      <NewMenu className="mr-2" />
    </div>
  );
}
