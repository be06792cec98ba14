import { ApiError } from "@/api/errors";
import {
  forgetTokens,
  getSession,
  isWellFormedToken,
  readLinkedToken,
  signOutReason,
  storedSession,
  storeTokens,
  token,
} from "@/api/token";
import { publicApi, unwrap } from "@/api/transport";
import { createStore } from "@/lib/store";
import { getT } from "./locales";

const CALLBACK_PATH = "/ui/sign-in/callback";
const ATTEMPT_KEY = "iarnet.single-sign-on";

/** What happened after the identity provider sent the browser back. `error` is a thrown error, or a message. */
export const singleSignOn = createStore<{ state: "idle" | "pending" | "foreign" | "failed"; error?: unknown }>({
  state: "idle",
});

/** Take the token from a sign-in link (`#token=…`) or finish a single sign-on, and remove either from the address. */
export function watchSignInLinks(): void {
  const consumeLink = () => {
    const linked = readLinkedToken(location.hash);
    if (!linked) return;
    history.replaceState(history.state, "", location.pathname + location.search);
    if (token.get()) switchAccount(linked).catch(() => undefined);
    else if (isWellFormedToken(linked)) token.set(linked);
    else signOutReason.set("rejected");
  };
  // Registered before the router's listener, which therefore never sees the token.
  window.addEventListener("popstate", consumeLink);
  consumeLink();
  if (location.pathname === CALLBACK_PATH) void finishSingleSignOn();
}

/**
 * Store a token if the node accepts it.
 *
 * @throws ApiError if the node rejects the token or does not respond.
 */
export async function signInWithToken(candidate: string): Promise<void> {
  if (!isWellFormedToken(candidate))
    throw new ApiError({ code: "Unauthorized", status: 401, detail: "Invalid token." });
  await publicApi.GET("/api/auth/me", { headers: { Authorization: `Bearer ${candidate}` } });
  revokeSession();
  token.set(candidate);
  storedSession.set(null);
}

/** Start a session as a local user. Throws `ApiError`. */
export async function signInWithPassword(username: string, password: string): Promise<void> {
  storeTokens(await unwrap(publicApi.POST("/api/auth/login", { body: { username, password } })));
}

/** Leave for the identity provider's sign-in page. The browser comes back to the current address. */
export async function startSingleSignOn(): Promise<void> {
  const started = await unwrap(publicApi.POST("/api/auth/oidc/start", { body: {} }));
  const attempt = { verifier: started.verifier, address: location.pathname + location.search };
  sessionStorage.setItem(ATTEMPT_KEY, JSON.stringify(attempt));
  location.assign(started.authorization_url);
}

/** End the session on the node, and remove the tokens from this browser, in all tabs. */
export function signOut(): void {
  revokeSession();
  singleSignOn.set({ state: "idle" });
  forgetTokens();
}

/** Any page can link here, with a wrong token or with that of an account whose secrets its author can read. */
async function switchAccount(linked: string): Promise<void> {
  if (linked === token.get() || !isWellFormedToken(linked)) return;
  const headers = { Authorization: `Bearer ${linked}` };
  const { name, credential } = await unwrap(publicApi.GET("/api/auth/me", { headers }));
  // Whoever has the node's token can already read everything.
  if (credential === "node" || confirm(getT()("signIn.switchAccount", { name }))) await signInWithToken(linked);
}

function revokeSession(): void {
  const session = getSession();
  if (!session) return;
  // If the node is unreachable, the session expires by itself; nobody has its tokens any more.
  publicApi
    .POST("/api/auth/logout", { body: { refresh_token: session.refreshToken }, keepalive: true })
    .catch(() => undefined);
}

async function finishSingleSignOn(): Promise<void> {
  const result = new URLSearchParams(location.hash.slice(1));
  const attempt: { verifier: string; address: string } | null = JSON.parse(
    sessionStorage.getItem(ATTEMPT_KEY) ?? "null",
  );
  sessionStorage.removeItem(ATTEMPT_KEY);
  history.replaceState(history.state, "", attempt?.address ?? "/ui/");
  // Any page can link here, with a code or a message of its own.
  if (!attempt) return singleSignOn.set({ state: "foreign" });
  const code = result.get("code");
  if (!code) return singleSignOn.set({ state: "failed", error: result.get("error") ?? "" });
  singleSignOn.set({ state: "pending" });
  try {
    storeTokens(await unwrap(publicApi.POST("/api/auth/oidc/token", { body: { code, verifier: attempt.verifier } })));
    singleSignOn.set({ state: "idle" });
  } catch (error) {
    singleSignOn.set({ state: "failed", error });
  }
}
