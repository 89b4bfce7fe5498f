/** Uses the console in a real browser behind the single sign-on of docs/operate/proxy.md. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startNginx } from "../deploy/nginx.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { httpRequest } from "../harness/http-request.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import { certificates } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { browserPath, NO_BROWSER, openBrowser } from "./browser.ts";
import { ignoreMachineSpeed, waitUntilHealthy } from "./machine-speed.ts";

const SECRET = "console-test-secret";

test("the console's pages need the cookie, and its API needs an access key", async ({ skip }) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const tool = requireTool(TOOLS.nginx, skip);
  const flags = ["--auth", "all", "--access-keys-file", "keys.yaml"];
  const cluster = await prepareCluster({ flags });
  writeFileSync(join(cluster.folder, "keys.yaml"), `ops: ${SECRET}\n`);
  cluster.startAll();
  for (const { id } of cluster.nodes) await until(() => cluster.ready(id), { what: `node ${id}` });
  const [port = 0, signOnPort = 0] = await freePorts(2);
  const signOn = createServer(({ headers }, response) =>
    response.writeHead(headers.cookie === "session=valid" ? 204 : 401).end(),
  ).listen(signOnPort, "127.0.0.1");
  onTestFinished(() => void signOn.close());
  await once(signOn, "listening");
  const folder = await certificates();
  await startNginx({
    tool,
    port,
    folder: cluster.folder,
    certificates: join(folder, "node-1"),
    upstreams: cluster.nodes.map(({ host, clientPort }) => `${host}:${clientPort}`),
    signOn: `127.0.0.1:${signOnPort}`,
  });
  const url = `https://127.0.0.1:${port}`;
  const ca = readFileSync(join(folder, "ca.crt"));
  const signal = AbortSignal.timeout(120_000);
  expect((await httpRequest(`${url}/console`, { ca, signal })).status).toBe(302);

  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const context = await browser.newContext({ ignoreHTTPSErrors: true });
  context.setDefaultTimeout(120_000);
  await ignoreMachineSpeed(context);
  await context.addCookies([{ name: "session", value: "valid", url }]);
  const page = await context.newPage();
  await page.goto(`${url}/console`);
  await page.getByLabel("Access key id").fill("ops");
  await page.getByLabel("Secret").fill(SECRET);
  await page.getByRole("button", { name: "Sign in" }).click();
  await waitUntilHealthy(page);
  await page.getByText("No queue has a backlog.").waitFor();
});
