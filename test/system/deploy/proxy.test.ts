/** Runs the nginx configuration of docs/operate/install.md in front of a cluster that requires access keys. */
import { readFileSync, writeFileSync } from "node:fs";
import { Agent } from "node:https";
import { join } from "node:path";
import { CreateQueueCommand, SendMessageCommand, SQSClient } from "@aws-sdk/client-sqs";
import { expect, onTestFinished, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { httpRequest } from "../harness/http-request.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import { CREDENTIALS, certificates } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { startDaemon } from "./daemon.ts";

const PAGE = new URL("../../../docs/operate/install.md", import.meta.url);
const { accessKeyId, secretAccessKey } = CREDENTIALS;

test("signed SQS calls, large messages, WebSockets and backups work through the documented nginx configuration", async ({
  skip,
}) => {
  const nginx = join(requireTool(TOOLS.nginx, skip), "env", "bin", "nginx");
  const cluster = await prepareCluster({
    flags: ["--auth", "all", "--access-keys-file", "keys.yaml"],
  });
  writeFileSync(join(cluster.folder, "keys.yaml"), `${accessKeyId}: ${secretAccessKey}\n`);
  cluster.startAll();
  for (const { id } of cluster.nodes) await until(() => cluster.ready(id), { what: `node ${id}` });
  const folder = await certificates();
  const ca = readFileSync(join(folder, "ca.crt"));
  const [port = 0] = await freePorts(1);
  writeFileSync(join(cluster.folder, "nginx.conf"), configurationFor(cluster, port, folder));
  const proxy = startDaemon(
    nginx,
    ["-e", "stderr", "-p", cluster.folder, "-c", "nginx.conf"],
    cluster.folder,
  );
  onTestFinished(() => proxy.stop());
  const endpoint = `https://127.0.0.1:${port}`;
  await until(
    () => httpRequest(`${endpoint}/healthz`, { ca, signal: AbortSignal.timeout(2_000) }),
    {
      what: () => `nginx to start:\n${proxy.output()}`,
    },
  );

  const requestHandler = { httpsAgent: new Agent({ ca }) };
  const sqs = new SQSClient({
    endpoint,
    region: "us-east-1",
    credentials: CREDENTIALS,
    requestHandler,
  });
  onTestFinished(() => sqs.destroy());
  const { QueueUrl } = await sqs.send(new CreateQueueCommand({ QueueName: "jobs" }));
  expect(QueueUrl).toBe(`${endpoint}/000000000000/jobs`);
  await sqs.send(new SendMessageCommand({ QueueUrl, MessageBody: "x".repeat(1_048_576) }));

  const env = {
    KQUEUEY_ENDPOINT: endpoint,
    KQUEUEY_ACCESS_KEY: `${accessKeyId}:${secretAccessKey}`,
    NODE_EXTRA_CA_CERTS: join(folder, "ca.crt"),
  };
  for (const args of [
    ["send", "jobs", "hello"],
    ["cluster", "nodes"],
    ["backup", "backups/"],
  ]) {
    const program = new Program(args, { env, cwd: cluster.folder });
    expect((await program.ended(120_000)).code, program.output).toBe(0);
  }
});

/** Returns the documented configuration with the test's addresses and files, as a single foreground process. */
function configurationFor(cluster: Cluster, port: number, certificateFolder: string): string {
  const documented = (/^```nginx\n([^`]*)^```$/m.exec(readFileSync(PAGE, "utf8"))?.[1] ?? "")
    .replaceAll(
      /10\.0\.0\.(\d):9324/g,
      (_, id) => `127.0.0.1:${cluster.node(Number(id)).clientPort}`,
    )
    .replace("listen 443", `listen 127.0.0.1:${port}`)
    .replaceAll("/etc/nginx/kqueuey", join(certificateFolder, "node-1"));
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${name};`)
    .join("\n");
  // When it runs as root, nginx looks up its default group, which not every system has. Otherwise it ignores `user`.
  return `user root; daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
    http { access_log off; ${temporary}\n${documented} }`;
}
