import { type Query, withQuery } from "./client";
import { token } from "./token";

/** Open an authenticated WebSocket. Browsers cannot set its headers, so the token is sent as a subprotocol. */
export function openSocket(path: string, query?: Query): WebSocket {
  const url = `${location.origin.replace(/^http/, "ws")}${withQuery(path, query)}`;
  const socket = new WebSocket(url, ["iarnet.v1", `iarnet.token.${encodeBase64Url(token.get() ?? "")}`]);
  socket.binaryType = "arraybuffer";
  return socket;
}

/** Encode text as unpadded base64url (RFC 4648, section 5). */
export function encodeBase64Url(text: string): string {
  const base64 = btoa(String.fromCharCode(...new TextEncoder().encode(text)));
  return base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}
