import { X } from "lucide-react";
import { Dialog as Primitive } from "radix-ui";
import { type ReactNode, useRef } from "react";
import { cn } from "@/lib/cn";
import { Button } from "./Button";
import { useT } from "./locales";

const WIDTHS = { sm: "max-w-md", md: "max-w-xl", lg: "max-w-3xl", xl: "max-w-6xl" };

export interface DialogProps {
  open: boolean;
  onOpenChange: (open: boolean) => void;
  title: ReactNode;
  description?: ReactNode;
  size?: keyof typeof WIDTHS;
  /** Buttons, aligned to the right. */
  footer?: ReactNode;
  /** Make the body and the footer a form, which a `type="submit"` button or Enter submits. */
  onSubmit?: () => void;
  children?: ReactNode;
}

/** Show a modal dialog. When it closes, focus returns to where it was. */
export function Dialog({
  open,
  onOpenChange,
  title,
  description,
  size = "md",
  footer,
  onSubmit,
  children,
}: DialogProps) {
  const t = useT();
  const focusHandlers = useFocusReturn();
  const Body = onSubmit ? "form" : "div";
  return (
    <Primitive.Root open={open} onOpenChange={onOpenChange}>
      <Primitive.Portal>
        <Primitive.Overlay className="fixed inset-0 z-50 bg-black/50" />
        <Primitive.Content
          {...(description ? {} : { "aria-describedby": undefined })}
          {...focusHandlers}
          onOpenAutoFocus={(event) => {
            focusHandlers.onOpenAutoFocus();
            skipCopyButton(event);
          }}
          onClick={({ target }) => (target as Element).closest("[data-closes-dialog]") && onOpenChange(false)}
          className={cn(
            "fixed top-[8dvh] left-1/2 z-50 flex max-h-[84dvh] w-[calc(100vw-1.5rem)] -translate-x-1/2 flex-col rounded-xl border bg-surface shadow-2xl outline-none",
            WIDTHS[size],
          )}
        >
          <div className="px-5 pt-4 pr-12 pb-3">
            <Primitive.Title className="text-base font-semibold wrap-anywhere">{title}</Primitive.Title>
            {description && (
              <Primitive.Description className="mt-1 text-muted wrap-anywhere">{description}</Primitive.Description>
            )}
          </div>
          <Body
            className="flex min-h-0 flex-col"
            onSubmit={(event) => {
              event.preventDefault();
              event.stopPropagation();
              onSubmit?.();
            }}
          >
            <div className="flex flex-col gap-4 overflow-y-auto px-5 pt-1 pb-5 *:shrink-0 empty:py-1">{children}</div>
            {footer && (
              <div className="flex flex-wrap items-center justify-end gap-2 border-t px-5 py-3 max-sm:*:data-command:basis-full max-sm:*:data-command:justify-start">
                {footer}
              </div>
            )}
          </Body>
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

/** Return handlers that restore focus after a dialog. Radix does so only for dialogs with a trigger element. */
export function useFocusReturn() {
  const opener = useRef<Element | null>(null);
  return {
    onOpenAutoFocus() {
      const menuButton = document.activeElement?.closest("[role=menu]")?.getAttribute("aria-labelledby");
      opener.current = menuButton ? document.getElementById(menuButton) : document.activeElement;
    },
    onCloseAutoFocus(event: Event) {
      event.preventDefault();
      if (opener.current instanceof HTMLElement) opener.current.focus();
    },
  };
}

/** Start on the button after "Copy as CLI command", whose tooltip would otherwise open and take the first Escape. */
function skipCopyButton(event: Event): void {
  const first = (event.target as HTMLElement).querySelector("a, button, input, select, textarea");
  if (!first?.matches("[data-command]") || !first.nextElementSibling?.matches("button:enabled")) return;
  event.preventDefault();
  (first.nextElementSibling as HTMLElement).focus();
}
