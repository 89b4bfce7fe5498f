/**
 * Microbenchmark of authorization. It compares a no-op broker with and without the permission checks, first with 10
 * access keys and queues and then with 10,000 of each. It measures the built code, because tsx wraps every function.
 *
 * Run: npm run build && npx tsx bench/micro/access.bench.ts
 */
import { guardBroker } from "../../packages/server/dist/auth/guarded-broker.js";
import { NodeAccess } from "../../packages/server/dist/auth/node-access.js";
import { loadAuthenticator } from "../../packages/server/dist/auth/sigv4/load-authenticator.js";
import type { Broker, CallContext } from "../../packages/server/dist/broker/broker.js";
import { CallAborter } from "../../packages/server/dist/broker/call-signal.js";
import { loadConfig } from "../../packages/server/dist/config/load.js";
import { nodeHost } from "../../packages/server/dist/host/node-host.js";
import { Conditions } from "../../packages/server/dist/observe/conditions.js";
import { createLogger } from "../../packages/server/dist/observe/log.js";
import { MemoryCluster } from "../../packages/server/dist/testing/memory-cluster.js";
import { accessDefaults } from "../../packages/server/test/default-deps.ts";
import { median } from "../src/results.ts";

const CALLS = 200_000;
const SAMPLES = 7;
/** How many access keys and queues are created concurrently during setup. */
const SETUP_CONCURRENCY = 500;

async function measure(count: number): Promise<number> {
  const cluster = new MemoryCluster();
  const { broker, engine, settings } = cluster.node;
  const logger = createLogger({ level: "silent", format: "json", fields: {} });
  const { config } = loadConfig({ flags: {}, env: {}, readFile: () => "" });
  const deps = { engine, settings, conditions: new Conditions(logger, () => 0), logger };
  const { access, keys } = new NodeAccess(
    { ...config, auth: "all" },
    { ...accessDefaults(), host: nodeHost, loadAuthenticator, ...deps },
  );
  const signal = new CallAborter();
  const callers = Array.from({ length: count }, (_, at) => {
    return { context: { principal: `key_${at}`, signal }, queue: `orders-${at}` };
  });
  for (let from = 0; from < count; from += SETUP_CONCURRENCY) {
    await Promise.all(
      callers.slice(from, from + SETUP_CONCURRENCY).map(async ({ context, queue }) => {
        await broker.createQueue(context, queue, { attributes: {}, extra: {}, tags: {} });
        await keys.create(context.principal, [`send:${queue}`, "receive:done-*"], "bench");
      }),
    );
  }
  const done = Promise.resolve([]);
  const unguarded = new Proxy<Broker>(broker, {
    get: (target, name) => (name === "send" ? () => done : Reflect.get(target, name)),
  });
  const guarded = guardBroker(unguarded, access);
  const overheads: number[] = [];
  for (let sample = 0; sample < SAMPLES; sample++) {
    overheads.push(
      (await cpuMicrosPerCall(guarded, callers)) - (await cpuMicrosPerCall(unguarded, callers)),
    );
  }
  return median(overheads);
}

/** Returns the CPU time per call in µs. Consecutive calls use different access keys. */
async function cpuMicrosPerCall(
  broker: Broker,
  callers: readonly { readonly context: CallContext; readonly queue: string }[],
): Promise<number> {
  const before = process.cpuUsage();
  for (let at = 0; at < CALLS; at++) {
    const { context, queue } =
      callers[(at * 7_919) % callers.length] ?? callers[0] ?? FALLBACK_CALLER;
    await broker.send(context, queue, []);
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / CALLS;
}

const FALLBACK_CALLER = {
  context: { principal: "nobody", signal: new CallAborter() },
  queue: "none",
};

for (const count of [10, 10_000]) {
  console.log(`${count} access keys and queues: ${(await measure(count)).toFixed(2)} µs per call`);
}
process.exit(0);
