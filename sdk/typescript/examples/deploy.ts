// Deploy a repository, print the first line of its log, and delete the application.
import { Client, IarnetError, unwrap } from "@iarnet/client";

async function main(client: Client, url: string, name: string): Promise<void> {
  const path = { app: name };
  const created = await unwrap(client.api.POST("/api/v1/apps", { body: { url, name } }));
  try {
    await client.waitForRun(created);
    const run = await unwrap(client.api.POST("/api/v1/apps/{app}/deploy", { params: { path } }));
    const progress = await client.waitForRun(run);
    console.log(`deployed revision ${progress.revision}`);
    for await (const line of client.followLogs(name)) {
      console.log(`${line.component}: ${line.text}`);
      break;
    }
  } finally {
    const params = { path, query: { keep_data: false } };
    await client.waitForRun(await unwrap(client.api.DELETE("/api/v1/apps/{app}", { params })));
    console.log(`deleted ${name}`);
  }
}

const [gitUrl, name] = process.argv.slice(2);
const { IARNET_SERVER: url, IARNET_TOKEN: token } = process.env;
if (!gitUrl || !name || !url || !token) {
  console.error("Usage: IARNET_SERVER=URL IARNET_TOKEN=TOKEN node build/examples/deploy.js GIT_URL NAME");
  process.exit(2);
}
try {
  await main(new Client({ url, token }), gitUrl, name);
} catch (error) {
  if (!(error instanceof IarnetError)) throw error;
  console.error(`${error.code}: ${error.message} (${error.where}) ${error.hint}`);
  process.exitCode = 1;
}
