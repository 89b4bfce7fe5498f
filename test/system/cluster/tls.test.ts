/** Tests TLS between nodes and for clients, with certificates from `kqueuey certs`. */
import { cpSync, readFileSync } from "node:fs";
import { connect } from "node:http2";
import { request } from "node:https";
import { join } from "node:path";
import { expect, test } from "vitest";
import { until } from "../harness/condition.ts";
import { layCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";

async function makeCertificates(out: string, ...nodes: string[]): Promise<void> {
  const program = new Program(["certs", "--out", out, ...nodes]);
  expect((await program.ended()).code, program.output).toBe(0);
}

test("a cluster moves to TLS node by node, and trusts certificates alone from then on", async () => {
  const cluster = await layCluster({ nodes: 2 });
  const [ours, others] = [join(cluster.folder, "ours"), join(cluster.folder, "others")];
  await makeCertificates(ours);
  await makeCertificates(others);
  const peers = (id: number, from = ours): Record<string, string> => ({
    KQUEUEY_PEER_TLS_DIRECTORY: join(from, `node-${id}`),
  });
  const restart = async (id: number, env: Record<string, string>): Promise<Program> => {
    await cluster.kill(id);
    return cluster.start(id, env);
  };
  cluster.startAll();
  await cluster.leader();
  for (const id of [1, 2]) {
    const clients = { KQUEUEY_CLIENT_TLS_DIRECTORY: join(ours, `node-${id}`) };
    await restart(id, { ...peers(id), ...clients, KQUEUEY_TLS_OPTIONAL: "true" });
    // TLS is optional at this stage, so the test's plaintext calls still work.
    await cluster.leader();
  }
  const ca = readFileSync(join(ours, "ca.crt"));
  expect(await statusOf(`https://127.0.0.1:${cluster.place(1).clientPort}/readyz`, ca)).toBe(200);
  for (const id of [1, 2]) {
    await restart(id, peers(id));
    await cluster.leader();
  }

  const wrong = await restart(2, peers(1));
  await until(() => /peer\.refused|peers\.untrusted/.test(wrong.output), { what: "a refusal" });
  expect(await cluster.ready(2)).toBe(false);
  const stranger = await restart(2, peers(2, others));
  await until(() => stranger.output.includes("peers.untrusted"), { what: "word of the stranger" });
  expect(await cluster.ready(2)).toBe(false);
  cpSync(join(ours, "node-2"), join(others, "node-2"), { recursive: true });
  stranger.signal("SIGHUP");
  await cluster.leader();
});

function statusOf(url: string, ca: Buffer): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const asked = request(url, { ca, agent: false }, (response) => {
      response.resume();
      resolve(response.statusCode);
    });
    asked.on("error", reject).end();
  });
}

test("clients come by https, of either version, and are given https URLs", async () => {
  const cluster = await layCluster({ nodes: 1 });
  const out = join(cluster.folder, "certs");
  await makeCertificates(out, "1");
  const { clientPort, clientUrl } = cluster.place(1);
  const flags = cluster
    .flagsOf(1)
    .map((flag) => flag.replace(clientUrl, `https://127.0.0.1:${clientPort}`));
  const node = new Program(["serve", ...flags, "--client-tls-directory", join(out, "node-1")]);
  try {
    const endpoint = `https://127.0.0.1:${clientPort}`;
    const env = { NODE_EXTRA_CA_CERTS: join(out, "ca.crt") };
    const create = new Program(["queue", "create", "orders", "--endpoint", endpoint], { env });
    expect((await create.ended()).code, create.output).toBe(0);
    const ca = readFileSync(join(out, "ca.crt"));
    const answer = await new Promise<string>((resolve, reject) => {
      const headers = {
        "content-type": "application/x-amz-json-1.0",
        "x-amz-target": "AmazonSQS.GetQueueUrl",
      };
      const asked = request(endpoint, { method: "POST", ca, headers }, (response) => {
        response.setEncoding("utf8").once("data", resolve);
      });
      asked.on("error", reject).end(JSON.stringify({ QueueName: "orders" }));
    });
    expect(answer).toContain(`"${endpoint}/`);
    const session = connect(endpoint, { ca });
    const status = await new Promise((resolve, reject) => {
      session.on("error", reject);
      const stream = session.request({ ":path": "/readyz" });
      stream.on("response", (headers) => resolve(headers[":status"])).resume();
    });
    session.close();
    expect(status).toBe(200);
    await expect(fetch(`http://127.0.0.1:${clientPort}/readyz`)).rejects.toThrow();
  } finally {
    await node.kill();
  }
});
