import { useState } from "react";

/**
 * Hold a form's input, with an idempotency key for its submission.
 *
 * The key changes only with the input, so that submitting again after a lost response cannot create anything twice.
 */
export function useDraft<T extends object>(initial: T) {
  const [draft, setDraft] = useState(() => ({ form: initial, key: createIdempotencyKey() }));
  const edit = (describe: (current: T) => Partial<T>) =>
    setDraft(({ form }) => ({ form: { ...form, ...describe(form) }, key: createIdempotencyKey() }));
  return { ...draft, edit };
}

/** Focus the page's first invalid control once it is marked, expanding its group if necessary. */
export function focusInvalidField(): void {
  requestAnimationFrame(() => {
    const control = document.querySelector<HTMLElement>("main [aria-invalid=true]");
    control?.closest("details")?.setAttribute("open", "");
    control?.focus({ preventScroll: true });
    control?.scrollIntoView({ block: "center" });
  });
}

/** `crypto.randomUUID` is missing on plain HTTP, except on loopback. */
function createIdempotencyKey(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join("-");
}
