import { ApiError } from "./errors";
import { forgetTokens, getSession, type Session, storeTokens } from "./token";
import { publicApi, unwrap } from "./transport";

/** The right of one tab to use the refresh token of a generation, until a time in milliseconds since the epoch. */
export interface RenewalLease {
  id: string;
  generation: number;
  until: number;
}

/** How long other tabs wait for a tab that may have been closed during its renewal. */
const LEASE_MS = 30_000;
const POLL_INTERVAL_MS = 100;
const STORE = "leases";

let pending: Promise<void> | undefined;

/** Renew the access token if it expires soon. Errors are ignored, because the token may still be valid. */
export async function renewIfDue(): Promise<void> {
  const session = getSession();
  if (session && Date.now() >= session.renewAt) await renew().catch(() => undefined);
}

/**
 * Renew the session's tokens, or wait for the tab that does. If the session has ended, sign the user out.
 *
 * The node revokes a session whose refresh token is used twice, so tabs take turns; see decision 0177.
 *
 * @throws ApiError if the node does not respond or is overloaded.
 */
export function renew(): Promise<void> {
  const session = getSession();
  if (!session) return Promise.resolve();
  pending ??= renewOnce(session).finally(() => {
    pending = undefined;
  });
  return pending;
}

/** Return whether a tab may use its refresh token. Its copy of `localStorage` can lag behind that of other tabs. */
export function isLeaseFree(held: RenewalLease | undefined, session: Session, now: number): boolean {
  if (held?.id !== session.id || held.generation < session.generation) return true;
  return held.generation === session.generation && held.until <= now;
}

async function renewOnce(session: Session): Promise<void> {
  const isCurrent = () => getSession()?.refreshToken === session.refreshToken;
  const { id, generation } = session;
  while (!(await writeLease({ id, generation, until: Date.now() + LEASE_MS }, session))) {
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
    if (!isCurrent()) return;
  }
  if (!isCurrent()) return;
  try {
    const body = { refresh_token: session.refreshToken };
    const pair = await unwrap(publicApi.POST("/api/auth/refresh", { body, signal: AbortSignal.timeout(LEASE_MS) }));
    if (isCurrent()) storeTokens(pair, session);
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) {
      if (isCurrent()) forgetTokens("expired");
      return;
    }
    await writeLease({ id, generation, until: 0 });
    throw error;
  }
}

/** Store a lease, and return whether that was done. With `ifFreeFor`, it is done only if the lease is free. */
function writeLease(lease: RenewalLease, ifFreeFor?: Session): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const opening = indexedDB.open("iarnet");
    opening.onupgradeneeded = () => opening.result.createObjectStore(STORE);
    opening.onerror = () => reject(opening.error);
    opening.onsuccess = () => {
      // The browser runs the read-write transactions of all tabs one after the other, also on insecure origins.
      const transaction = opening.result.transaction(STORE, "readwrite");
      const store = transaction.objectStore(STORE);
      const held = store.get("renewal");
      let isWritten = false;
      held.onsuccess = () => {
        isWritten = !ifFreeFor || isLeaseFree(held.result, ifFreeFor, Date.now());
        if (isWritten) store.put(lease, "renewal");
      };
      transaction.oncomplete = () => resolve(isWritten);
      transaction.onabort = () => reject(transaction.error);
      opening.result.close();
    };
  });
}
