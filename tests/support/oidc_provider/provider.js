// An OpenID Connect provider on a free loopback port. It prints its issuer URL, and exits when stdin is closed.
// The argument is a JSON file that maps each subject to its claims. Anyone can sign in as any of them.

import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import Provider from "oidc-provider";

const FORM = `<!doctype html><html lang="en"><title>Test provider</title><link rel="icon" href="data:,">
<form method="post"><label>Account <input name="subject"></label><button>Continue</button></form></html>`;

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const issuer = `http://127.0.0.1:${server.address().port}`;
const readAccounts = () => JSON.parse(readFileSync(process.argv[2], "utf8"));

// The port of a native client's loopback address is not compared, so nodes can start after the provider.
const client = {
  application_type: "native",
  redirect_uris: ["127.0.0.1", "localhost"].map((host) => `http://${host}/api/auth/oidc/callback`),
};
const provider = new Provider(issuer, {
  clients: [
    { ...client, client_id: "iarnet", client_secret: "secret with + and %" },
    { ...client, client_id: "public", token_endpoint_auth_method: "none" },
  ],
  jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
  cookies: { keys: ["test"] },
  pkce: { required: () => true },
  claims: { openid: ["sub"], profile: ["preferred_username", "groups"], email: ["email"] },
  features: { devInteractions: { enabled: false } },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ ...readAccounts()[sub], sub }) }),
});

async function interact(request, response) {
  const { params } = await provider.interactionDetails(request, response);
  if (request.method === "GET") {
    return response.writeHead(200, { "content-type": "text/html" }).end(FORM);
  }
  const accountId = new URLSearchParams(await text(request)).get("subject");
  if (!(accountId in readAccounts())) {
    return provider.interactionFinished(request, response, { error: "access_denied" });
  }
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  return provider.interactionFinished(request, response, result);
}

const handleProtocol = provider.callback();
server.on("request", (request, response) =>
  request.url.startsWith("/interaction/")
    ? interact(request, response).catch((error) => response.writeHead(400).end(String(error)))
    : handleProtocol(request, response),
);
process.stdin.on("end", () => process.exit()).resume();
console.log(`issuer ${issuer}`);
