/** Runs the nginx configuration of docs/operate/proxy.md in front of a cluster that requires access keys. */
import { readFileSync, writeFileSync } from "node:fs";
import { Agent } from "node:https";
import { join } from "node:path";
import {
  CreateQueueCommand,
  ReceiveMessageCommand,
  SendMessageCommand,
  SQSClient,
} from "@aws-sdk/client-sqs";
import { expect, onTestFinished, test } from "vitest";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import { CREDENTIALS, certificates } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { startNginx } from "./nginx.ts";

const { accessKeyId, secretAccessKey } = CREDENTIALS;

test("signed SQS calls, large messages, WebSockets and backups work through the documented nginx configuration", async ({
  skip,
}) => {
  const tool = requireTool(TOOLS.nginx, skip);
  const cluster = await prepareCluster({
    flags: ["--auth", "all", "--access-keys-file", "keys.yaml"],
  });
  writeFileSync(join(cluster.folder, "keys.yaml"), `${accessKeyId}: ${secretAccessKey}\n`);
  cluster.startAll();
  for (const { id } of cluster.nodes) await until(() => cluster.ready(id), { what: `node ${id}` });
  const folder = await certificates();
  const ca = readFileSync(join(folder, "ca.crt"));
  const [port = 0] = await freePorts(1);
  await startNginx({
    tool,
    port,
    folder: cluster.folder,
    certificates: join(folder, "node-1"),
    upstreams: cluster.nodes.map(({ host, clientPort }) => `${host}:${clientPort}`),
  });
  const endpoint = `https://127.0.0.1:${port}`;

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
  // The calls of consumers go through an upstream of their own.
  const { Messages: received = [] } = await sqs.send(
    new ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 }),
  );
  expect(received.map(({ Body }) => Body?.length)).toEqual([1_048_576]);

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
