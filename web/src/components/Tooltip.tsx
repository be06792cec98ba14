import { Tooltip as Primitive } from "radix-ui";
import type { ReactElement, ReactNode } from "react";

interface TooltipProps {
  content: ReactNode;
  side?: "top" | "right" | "bottom" | "left";
  children: ReactElement;
}

/** Show `content` while the child is hovered or has keyboard focus. */
export function Tooltip({ content, side, children }: TooltipProps) {
  if (!content) return children;
  return (
    <Primitive.Root>
      <Primitive.Trigger asChild onFocus={(event) => event.target.matches(":focus-visible") || event.preventDefault()}>
        {children}
      </Primitive.Trigger>
      <Primitive.Portal container={getOverlayContainer()}>
        <Primitive.Content
          side={side}
          sideOffset={6}
          collisionPadding={8}
          className="z-70 max-w-[min(24rem,90vw)] rounded-md bg-fg px-2 py-1 text-xs text-canvas shadow-md wrap-anywhere"
        >
          {content}
        </Primitive.Content>
      </Primitive.Portal>
    </Primitive.Root>
  );
}

/** Return the element that holds menus and tooltips. It is inside a landmark, where screen readers find them. */
export function getOverlayContainer(): HTMLElement | null {
  return document.getElementById("overlays");
}
