/** Classes for a `Table` that keep its last column, the actions, in view while it scrolls on a narrow screen. */
export const PINNED_ACTIONS =
  "max-md:[&_tr>:last-child]:sticky max-md:[&_tr>:last-child]:right-0 max-md:[&_tr>:last-child]:bg-surface max-md:[&_tr>:last-child]:shadow-[inset_1px_0_var(--color-line)]";
