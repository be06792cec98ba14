import { createPersistentStore, createStore } from "@/lib/store";

/** The API token. Unlike a cookie, `localStorage` is isolated by port, so deployed applications cannot read it. */
export const token = createPersistentStore("iarnet.token");

/** Whether the node rejected the last token, as opposed to the user signing out. */
export const tokenRejected = createStore(false);

/** Return the token in a sign-in link or in its fragment, or null if there is none. */
export function readLinkedToken(link: string): string | null {
  return new URLSearchParams(link.split("#")[1]).get("token") || null;
}

/** Return whether text can be sent in an `Authorization` header. */
export function isWellFormedToken(text: string): boolean {
  return /^[!-~]+$/.test(text);
}
