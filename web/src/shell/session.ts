import { token } from "@/api/token";

/** Take the token from a sign-in link (`#token=…`), and remove it from the address and the history. */
export function watchSignInLinks(): void {
  const linked = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!linked) return;
  history.replaceState(history.state, "", location.pathname + location.search);
  token.set(linked);
}
