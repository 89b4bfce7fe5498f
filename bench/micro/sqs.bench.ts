/**
 * Microbenchmark of a SendMessageBatch of ten messages on one node, with 64 concurrent callers. It measures from the
 * request body in memory to the response, so it excludes HTTP, followers and the load generator.
 *
 * Run: npx tsx --conditions=dev bench/micro/sqs.bench.ts [SAMPLES]
 */
import { randomUUID } from "node:crypto";
import { createAwsApi } from "../../packages/server/src/api/aws-api.ts";
import { CallAborter } from "../../packages/server/src/broker/call-signal.ts";
import { nodeDigests } from "../../packages/server/src/host/digests.ts";
import { tuneV8 } from "../../packages/server/src/host/v8-tuning.ts";
import { frontEndDefaults } from "../../packages/server/test/default-deps.ts";
import { SingleNode } from "./single-node.ts";

const CALLERS = 64;
const CALLS = 3_000;
const WARM_UP_SAMPLES = 8;
const samples = Number(process.argv[2] ?? 40);

tuneV8();
const node = await SingleNode.start();
const api = createAwsApi({
  ...frontEndDefaults(),
  broker: node.broker,
  digests: nodeDigests,
  newRequestId: randomUUID,
});
const headers: Readonly<Record<string, string>> = {
  host: "127.0.0.1:7070",
  "content-type": "application/x-amz-json-1.0",
  "x-amz-target": "AmazonSQS.SendMessageBatch",
};
const context = { principal: "bench", signal: new CallAborter() };
await node.broker.createQueue(context, "q", { attributes: {}, extra: {}, tags: {} });

const entries = Array.from({ length: 10 }, (_, at) => {
  return { Id: String(at), MessageBody: "abcdefghijklmnop".repeat(8) };
});
const body = Buffer.from(JSON.stringify({ QueueUrl: "http://h/000000000000/q", Entries: entries }));

async function call(): Promise<void> {
  const response = await api.handle({
    method: "POST",
    path: "/",
    query: "",
    header: (name) => headers[name],
    // Copy the body, because a request read from a socket has its own buffer.
    body: Buffer.from(body),
    origin: "http://h",
    signal: new CallAborter(),
  });
  if (response.status !== 200) throw new Error(String(response.body));
}

const micros: number[] = [];
for (let sample = -WARM_UP_SAMPLES; sample < samples; sample++) {
  let left = CALLS;
  const before = process.cpuUsage();
  await Promise.all(
    Array.from({ length: CALLERS }, async () => {
      while (left-- > 0) await call();
    }),
  );
  const { user, system } = process.cpuUsage(before);
  if (sample >= 0) micros.push((user + system) / CALLS);
  await node.broker.purgeQueue(context, "q");
}
micros.sort((a, b) => a - b);
const at = (fraction: number): string =>
  (micros[Math.floor(fraction * micros.length)] ?? 0).toFixed(1);
console.log(`µs per call: min ${at(0)}, p25 ${at(0.25)}, p50 ${at(0.5)}`);
await node.stop();
process.exit(0);
