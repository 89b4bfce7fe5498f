/** Tests TLS between nodes and for clients, with certificates from `kqueuey certs`. */
import { cpSync, readFileSync } from "node:fs";
import { connect } from "node:http2";
import { request } from "node:https";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { prepareCluster } from "../harness/fixture.ts";
import { httpRequest } from "../harness/http-request.ts";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";

async function makeCertificates(out: string, ...nodes: string[]): Promise<void> {
  const program = new Program(["certs", "--out", out, ...nodes]);
  expect((await program.ended()).code, program.output).toBe(0);
}

test("a cluster switches to TLS in a rolling restart, then rejects peers with the wrong certificate", async () => {
  const cluster = await prepareCluster({ nodes: 2 });
  const [trusted, untrusted] = [join(cluster.folder, "ours"), join(cluster.folder, "others")];
  await makeCertificates(trusted);
  await makeCertificates(untrusted);
  const peers = (id: number, from = trusted): Record<string, string> => ({
    KQUEUEY_PEER_TLS_DIRECTORY: join(from, `node-${id}`),
  });
  const restart = async (id: number, env: Record<string, string>): Promise<Program> => {
    await cluster.kill(id);
    return cluster.start(id, env);
  };
  cluster.startAll();
  await cluster.leader();
  for (const id of [1, 2]) {
    const clients = { KQUEUEY_CLIENT_TLS_DIRECTORY: join(trusted, `node-${id}`) };
    const optional = { KQUEUEY_TLS_OPTIONAL: "true", KQUEUEY_PEER_AUTH: "off" };
    await restart(id, { ...peers(id), ...clients, ...optional });
    // TLS is optional at this stage, so the test's plaintext calls still work.
    await cluster.leader();
  }
  const ca = readFileSync(join(trusted, "ca.crt"));
  await expect
    .poll(() => statusOf(`https://127.0.0.1:${cluster.node(1).clientPort}/readyz`, ca))
    .toBe(200);
  for (const id of [1, 2]) {
    await restart(id, peers(id));
    await cluster.leader();
  }

  const wrongIdentity = await restart(2, peers(1));
  await until(() => /peer\.refused|peers\.untrusted/.test(wrongIdentity.output), {
    what: "the certificate of another node to be rejected",
  });
  expect(await cluster.ready(2)).toBe(false);
  const untrustedNode = await restart(2, peers(2, untrusted));
  await until(() => untrustedNode.output.includes("peers.untrusted"), {
    what: "the untrusted certificate to be logged",
  });
  expect(await cluster.ready(2)).toBe(false);
  cpSync(join(trusted, "node-2"), join(untrusted, "node-2"), { recursive: true });
  untrustedNode.signal("SIGHUP");
  await cluster.leader();
});

function statusOf(url: string, ca: Buffer): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const outgoing = request(url, { ca, agent: false }, (response) => {
      response.resume();
      resolve(response.statusCode);
    });
    outgoing.on("error", reject).end();
  });
}

test("a TLS client port serves HTTP/1.1 and HTTP/2, returns https queue URLs and rejects plaintext", async () => {
  const cluster = await prepareCluster({ nodes: 1 });
  const out = join(cluster.folder, "certs");
  await makeCertificates(out, "1");
  const { clientPort, clientUrl } = cluster.node(1);
  const flags = cluster
    .flagsOf(1)
    .map((flag) => flag.replace(clientUrl, `https://127.0.0.1:${clientPort}`));
  const node = new Program(["serve", ...flags, "--client-tls-directory", join(out, "node-1")]);
  try {
    const endpoint = `https://127.0.0.1:${clientPort}`;
    const ca = readFileSync(join(out, "ca.crt"));
    await expect.poll(() => statusOf(`${endpoint}/readyz`, ca)).toBe(200);
    const env = { NODE_EXTRA_CA_CERTS: join(out, "ca.crt") };
    const create = new Program(["queue", "create", "orders", "--endpoint", endpoint], { env });
    expect((await create.ended()).code, create.output).toBe(0);
    const body = await new Promise<string>((resolve, reject) => {
      const headers = {
        "content-type": "application/x-amz-json-1.0",
        "x-amz-target": "AmazonSQS.GetQueueUrl",
      };
      const outgoing = request(endpoint, { method: "POST", ca, headers }, (response) => {
        response.setEncoding("utf8").once("data", resolve);
      });
      outgoing.on("error", reject).end(JSON.stringify({ QueueName: "orders" }));
    });
    expect(body).toContain(`"${endpoint}/`);
    const session = connect(endpoint, { ca });
    const status = await new Promise((resolve, reject) => {
      session.on("error", reject);
      const stream = session.request({ ":path": "/readyz" });
      stream.on("response", (headers) => resolve(headers[":status"])).resume();
    });
    session.close();
    expect(status).toBe(200);
    expect((await fetch(`http://127.0.0.1:${clientPort}/readyz`)).status).toBe(426);
  } finally {
    await node.kill();
  }
});

test("commands and contexts trust a given CA, and TLS errors are named", async () => {
  const cluster = await prepareCluster({ nodes: 1 });
  const out = join(cluster.folder, "certs");
  await makeCertificates(out, "1");
  const { clientPort, clientUrl } = cluster.node(1);
  const endpoint = `https://127.0.0.1:${clientPort}`;
  const flags = cluster.flagsOf(1).map((flag) => flag.replace(clientUrl, endpoint));
  const node = new Program(["serve", ...flags, "--client-tls-directory", join(out, "node-1")]);
  onTestFinished(() => node.kill());
  const env = { KQUEUEY_CONTEXTS: join(cluster.folder, "contexts.json") };
  const run = async (expectedCode: number, ...args: string[]): Promise<string> => {
    const program = new Program(args, { env });
    expect((await program.ended()).code, program.output).toBe(expectedCode);
    return program.output;
  };
  const caFile = join(out, "ca.crt");
  await until(
    async () => {
      const options = { ca: readFileSync(caFile), signal: AbortSignal.timeout(2_000) };
      return (await httpRequest(`${endpoint}/readyz`, options)).status === 200;
    },
    { what: "the node to be ready" },
  );
  await run(0, "queue", "create", "orders", "--endpoint", endpoint, "--ca-file", caFile);
  await run(0, "context", "add", "tls", "--endpoint", endpoint, "--ca-file", caFile, "--use");
  await run(0, "key", "list");
  await run(0, "backup", join(cluster.folder, "orders.kq"));
  for (const command of ["queue", "key"]) {
    const list = [command, "list", "--timeout", "1h", "--endpoint"];
    expect(await run(4, ...list, endpoint)).toContain("TLS error: the certificate's CA");
    expect(await run(4, ...list, clientUrl)).toContain("TLS error: the port requires TLS");
  }
});
