import { createPersistentStore, createStore } from "@/lib/store";
import type { components } from "./schema";

/** What renews the access token of a user who signed in with a password or through the identity provider. */
export interface Session {
  id: string;
  refreshToken: string;
  /** How often the tokens have been renewed. */
  generation: number;
  /** When to renew them, in milliseconds since the epoch by this browser's clock. */
  renewAt: number;
}

const RENEW_AT_LIFETIME_FRACTION = 0.75;

/** The bearer token. Unlike a cookie, `localStorage` is isolated by port, so deployed applications cannot read it. */
export const token = createPersistentStore("iarnet.token");

/** The `Session` as JSON, or null for a token that cannot be renewed. */
export const storedSession = createPersistentStore("iarnet.session");

/** Why the user was signed out, unless the user asked for it. */
export const signOutReason = createStore<"rejected" | "expired" | null>(null);

/** Return the current session, if there is one. */
export function getSession(): Session | null {
  return JSON.parse(storedSession.get() ?? "null");
}

/** Return a value that changes with every sign-in but not with a renewal, or null while signed out. */
export function getSignInId(): string | null {
  return token.get() && (getSession()?.id ?? token.get());
}

/** Store the tokens of a new session, or the renewed ones of `previous`. */
export function storeTokens(pair: components["schemas"]["TokenPair"], previous?: Session): void {
  const session: Session = {
    id: previous?.id ?? crypto.getRandomValues(new Uint32Array(2)).join("-"),
    refreshToken: pair.refresh_token,
    generation: previous ? previous.generation + 1 : 0,
    renewAt: Date.now() + pair.expires_in * 1000 * RENEW_AT_LIFETIME_FRACTION,
  };
  // A tab that waits for a renewal continues when the session changes, so the access token must be there by then.
  if (previous) token.set(pair.access_token);
  storedSession.set(JSON.stringify(session));
  token.set(pair.access_token);
}

/** Remove the tokens from this browser, in all tabs. */
export function forgetTokens(reason: ReturnType<typeof signOutReason.get> = null): void {
  signOutReason.set(reason);
  token.set(null);
  storedSession.set(null);
}

/** Return the token in a sign-in link or in its fragment, or null if there is none. */
export function readLinkedToken(link: string): string | null {
  return new URLSearchParams(link.split("#")[1]).get("token") || null;
}

/** Return whether text can be sent in an `Authorization` header. */
export function isWellFormedToken(text: string): boolean {
  return /^[!-~]+$/.test(text);
}
