import { api } from "@/api/client";
import { ApiError } from "@/api/errors";
import { isWellFormedToken, readLinkedToken, token, tokenRejected } from "@/api/token";

/** Take the token from a sign-in link (`#token=…`), and remove it from the address. */
export function watchSignInLinks(): void {
  const consumeLink = () => {
    const linked = readLinkedToken(location.hash);
    if (!linked) return;
    history.replaceState(history.state, "", location.pathname + location.search);
    // Any page can link here, so a wrong token must not end the current session.
    if (token.get()) signIn(linked).catch(() => undefined);
    else if (isWellFormedToken(linked)) token.set(linked);
    else tokenRejected.set(true);
  };
  // Registered before the router's listener, which therefore never sees the token.
  window.addEventListener("popstate", consumeLink);
  consumeLink();
}

/**
 * Store a token if the node accepts it.
 *
 * @throws ApiError if the node rejects the token or does not respond.
 */
export async function signIn(candidate: string): Promise<void> {
  if (!isWellFormedToken(candidate))
    throw new ApiError({ code: "Unauthorized", status: 401, detail: "Invalid token." });
  await api.GET("/api/v1/node", { headers: { Authorization: `Bearer ${candidate}` } });
  token.set(candidate);
}

/** Remove the token from this browser, in all tabs. */
export function signOut(): void {
  tokenRejected.set(false);
  token.set(null);
}
