/**
 * Microbenchmark of TLS: the node's CPU time for a SendMessage of 1 KiB over keep-alive connections, alternating
 * between TLS and plaintext. The load generator runs in a child process, so its CPU time is not counted.
 *
 * Run: npx tsx --conditions=dev bench/micro/tls.bench.ts [SAMPLES]
 */
import { fork } from "node:child_process";
import { randomUUID } from "node:crypto";
import { Agent as HttpAgent, request as httpRequest } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { fileURLToPath } from "node:url";
import { issueCertificate, makeAuthority } from "../../packages/cli/src/certificates/authority.ts";
import { createAwsApi } from "../../packages/server/src/api/aws-api.ts";
import { CallAborter } from "../../packages/server/src/broker/call-signal.ts";
import { nodeDigests } from "../../packages/server/src/host/digests.ts";
import { createListener, type Listener } from "../../packages/server/src/http/listener.ts";
import { frontEndDefaults, listenerDefaults } from "../../packages/server/test/default-deps.ts";
import { median } from "../src/results.ts";
import { SingleNode } from "./single-node.ts";

const CALLERS = 16;
const CALLS = 1_000;
const WARM_UP_SAMPLES = 5;

interface LoadCommand {
  readonly url: string;
  readonly calls: number;
}

const BODY = JSON.stringify({
  QueueUrl: "http://h/000000000000/q",
  MessageBody: "x".repeat(1_024),
});
const HEADERS = {
  "content-type": "application/x-amz-json-1.0",
  "x-amz-target": "AmazonSQS.SendMessage",
  "content-length": Buffer.byteLength(BODY),
};

/** Runs the load generator in the child process. It keeps its connections open between commands. */
function runLoadGenerator(): void {
  const agentOptions = { keepAlive: true, maxSockets: CALLERS };
  const [plaintext, secure] = [
    new HttpAgent(agentOptions),
    new HttpsAgent({ ...agentOptions, rejectUnauthorized: false }),
  ];
  const post = (url: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const common = { method: "POST", headers: HEADERS };
      const call = url.startsWith("https:")
        ? httpsRequest(url, { ...common, agent: secure })
        : httpRequest(url, { ...common, agent: plaintext });
      call.on("error", reject);
      call.on("response", (response) => {
        if (response.statusCode !== 200)
          reject(new Error(`the node responded with HTTP status ${response.statusCode}`));
        response.resume().on("end", resolve);
      });
      call.end(BODY);
    });
  process.on("message", ({ url, calls }: LoadCommand) => {
    let left = calls;
    const caller = async (): Promise<void> => {
      while (left-- > 0) await post(url);
    };
    void Promise.all(Array.from({ length: CALLERS }, caller)).then(() => process.send?.("done"));
  });
}

async function measure(samples: number): Promise<void> {
  const node = await SingleNode.start();
  const context = { principal: "bench", signal: new CallAborter() };
  await node.broker.createQueue(context, "q", { attributes: {}, extra: {}, tags: {} });
  const handler = createAwsApi({
    ...frontEndDefaults(),
    broker: node.broker,
    digests: nodeDigests,
    newRequestId: randomUUID,
  });
  const routes = {
    requests: [{ kind: "plain", matches: () => true, handler }],
    upgrades: [],
  } as const;
  const pair = await issueCertificate(await makeAuthority("bench", Date.now()), ["localhost"], {
    nowMs: Date.now(),
    days: 1,
  });
  const certificate = { cert: Buffer.from(pair.certificate), key: Buffer.from(pair.key) };
  const at = { host: "127.0.0.1", port: 0 };
  const listeners: Record<string, Listener> = {
    http: createListener({ ...listenerDefaults(), ...at }, routes),
    https: createListener({ ...listenerDefaults(), ...at, certificate }, routes),
  };
  const load = fork(fileURLToPath(import.meta.url), ["load"]);
  const micros: Record<string, number[]> = { http: [], https: [] };
  const urls = new Map<string, string>();
  for (const [scheme, listener] of Object.entries(listeners)) {
    urls.set(scheme, `${scheme}://127.0.0.1:${(await listener.listen()).port}`);
  }
  for (let sample = -WARM_UP_SAMPLES; sample < samples; sample++) {
    for (const [scheme, url] of urls) {
      const done = new Promise((resolve) => {
        load.once("message", resolve);
      });
      const before = process.cpuUsage();
      load.send({ url, calls: CALLS } satisfies LoadCommand);
      await done;
      const { user, system } = process.cpuUsage(before);
      if (sample >= 0) micros[scheme]?.push((user + system) / CALLS);
      await node.broker.purgeQueue(context, "q");
    }
  }
  const [plaintext, secure] = [median(micros["http"] ?? []), median(micros["https"] ?? [])];
  const overheadPercent = ((secure / plaintext - 1) * 100).toFixed(1);
  console.log(
    `µs per call: plaintext ${plaintext.toFixed(1)}, TLS ${secure.toFixed(1)} (${overheadPercent} % more)`,
  );
  load.kill();
  await node.stop();
}

if (process.argv[2] === "load") runLoadGenerator();
else {
  await measure(Number(process.argv[2] ?? 20));
  process.exit(0);
}
