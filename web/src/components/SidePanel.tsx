import { X } from "lucide-react";
import { Dialog as Primitive } from "radix-ui";
import type { ReactNode } from "react";
import { Button } from "./Button";
import { useFocusReturn } from "./Dialog";
import { useT } from "./locales";

interface SidePanelProps {
  onClose: () => void;
  title: string;
  /** Shown beside the title. */
  badge?: ReactNode;
  /** Buttons below the title. */
  actions?: ReactNode;
  children: ReactNode;
}

/** Show the details of a list's item in a modal panel at the right edge. Render it only while it is open. */
export function SidePanel({ onClose, title, badge, actions, children }: SidePanelProps) {
  const t = useT();
  const { onOpenAutoFocus, onCloseAutoFocus } = useFocusReturn();
  return (
    <Primitive.Root open onOpenChange={onClose}>
      <Primitive.Portal>
        <Primitive.Overlay className="fixed inset-0 z-50 bg-black/30" />
        <Primitive.Content
          aria-describedby={undefined}
          onCloseAutoFocus={onCloseAutoFocus}
          onOpenAutoFocus={(event) => {
            onOpenAutoFocus();
            // The first button is an action, which Enter should not trigger by accident.
            event.preventDefault();
            (event.currentTarget as HTMLElement).focus();
          }}
          className="fixed inset-y-0 right-0 z-50 flex w-full max-w-xl flex-col border-l bg-surface shadow-2xl outline-none"
        >
          <div className="flex flex-col gap-3 border-b px-5 py-4">
            <div className="flex flex-wrap items-center gap-x-3 gap-y-1 pr-8">
              <Primitive.Title className="text-base font-semibold wrap-anywhere">{title}</Primitive.Title>
              {badge}
            </div>
            {actions && <div className="flex flex-wrap items-center gap-2">{actions}</div>}
          </div>
          <div tabIndex={0} className="flex flex-1 flex-col gap-6 overflow-y-auto p-5 -outline-offset-2 *:shrink-0">
            {children}
          </div>
          <Primitive.Close asChild>
            <Button variant="ghost" aria-label={t("close")} className="absolute top-3 right-3 w-8 px-0">
              <X />
            </Button>
          </Primitive.Close>
        </Primitive.Content>
      </Primitive.Portal>
    </Primitive.Root>
  );
}

/** Show a titled part of a `SidePanel`. */
export function PanelSection(props: { title: string; actions?: ReactNode; children: ReactNode }) {
  return (
    <section className="flex flex-col gap-3">
      <div className="flex flex-wrap items-center justify-between gap-2">
        <h3 className="font-semibold">{props.title}</h3>
        {props.actions}
      </div>
      {props.children}
    </section>
  );
}
