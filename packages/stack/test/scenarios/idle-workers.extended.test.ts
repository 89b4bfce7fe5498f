/** Tests the connections of idle workers: heartbeats, the detection of a silent node, and spread reconnections. */
import type { NodeId } from "@kqueuey/base";
import type { Transport } from "@kqueuey/client";
import { decodeFrame, FRAME_KIND, METHOD } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { nodeOf } from "../../src/cluster/node-server.ts";
import { runScenario, type Scenario } from "./scenario.ts";

/** The longest that an idle worker may stay with a silent node: a heartbeat's interval, a ping and a handshake. */
const DETECTION_MS_MAX = 4_100;
const SPREAD_MS = 4_000;

/** Starts a worker whose connections are observed. With `spreadMs`, its nodes appear to have many clients. */
async function startWorker(scenario: Scenario, spreadMs = 0, visibilityTimeoutMs = 30_000) {
  const { app, stack } = scenario;
  const seen = {
    pings: 0,
    dialled: [] as number[],
    /** The nodes that were polled, in order. */
    polled: [] as number[],
    /** Nothing that the client sends to this node arrives. */
    unreachable: 0,
    /** Makes the node that is dialled next unreachable. */
    ignoresNextDial: false,
    onHeartbeat: (): void => undefined,
  };
  const connect: Transport["connect"] = (url, events, authorization) => {
    const node = nodeOf(url);
    seen.dialled.push(node);
    if (seen.ignoresNextDial) seen.unreachable = node;
    seen.ignoresNextDial = false;
    const received = (bytes: Uint8Array): void => {
      if (decodeFrame(bytes).kind === FRAME_KIND.heartbeat) {
        new DataView(bytes.buffer, bytes.byteOffset).setUint32(0, spreadMs, true);
        seen.onHeartbeat();
      }
      events.received(bytes);
    };
    const socket = app.transport.connect(url, { ...events, received }, authorization);
    return {
      send: (bytes) => {
        if (decodeFrame(bytes).method === METHOD.receive) seen.polled.push(node);
        if (node !== seen.unreachable) socket.send(bytes);
      },
      ping: () => {
        seen.pings += 1;
        if (node !== seen.unreachable) socket.ping();
      },
      terminate: () => socket.terminate(),
      bufferedBytes: () => 0,
      receivedBytes: () => socket.receivedBytes?.() ?? 0,
    };
  };
  const producer = app.client();
  await producer.createQueue("jobs", { attributes: { visibilityTimeoutMs } });
  // Without jitter, a spread reconnection is due after exactly half of the spread.
  const transport = { ...app.transport, connect, random: () => 0.5 };
  const queue = app.client({ transport }).queue("jobs");
  const worker = queue.work(() => new Promise<void>(() => undefined));
  await stack.sleep(10_000);
  const leader = await scenario.leaderOf("jobs");
  const nextHeartbeat = () =>
    new Promise<void>((resolve) => {
      seen.onHeartbeat = resolve;
    });
  return { seen, leader, queue, worker, producer, nextHeartbeat };
}

function crash({ sim }: Scenario, node: NodeId, seen: { dialled: number[] }): void {
  seen.dialled = [];
  sim.crash(node, "process");
}

test.each([0, 1])(
  "an idle worker polls its leader without pings or further connections (%d edges)",
  (edges) =>
    runScenario(
      async (scenario) => {
        const { seen, leader } = await startWorker(scenario);
        seen.pings = 0;
        await scenario.stack.sleep(45_000);
        expect(seen.pings).toBe(0);
        expect(seen.dialled).toHaveLength(3);
        expect(seen.polled.slice(1)).toEqual([leader, leader, leader]);
      },
      { edges },
    ),
);

test.each([0, 1])(
  "an idle worker leaves a node that freezes just after a heartbeat (%d edges)",
  (edges) =>
    runScenario(
      async (scenario) => {
        const { seen, leader, nextHeartbeat } = await startWorker(scenario);
        await nextHeartbeat();
        scenario.sim.pause(leader);
        let heartbeats = 0;
        seen.onHeartbeat = () => {
          heartbeats += 1;
        };
        await scenario.stack.sleep(DETECTION_MS_MAX);
        expect(seen.polled.at(-1)).not.toBe(leader);
        expect(heartbeats).toBe(0);
      },
      { edges },
    ),
);

test("the polls of ten idle workers that started within half a second end in at most two batches", () =>
  runScenario(async ({ app, stack, sim }) => {
    await app.client().createQueue("jobs");
    for (let worker = 0; worker < 10; worker++) {
      app
        .client()
        .queue("jobs")
        .work(() => undefined);
      await stack.sleep(45);
    }
    await stack.sleep(10_000);
    const repeatedMs: number[] = [];
    app.onRequest = () => repeatedMs.push(sim.world.nowMs);
    await stack.sleep(15_000);
    const batches = repeatedMs.filter((ms, at) => ms - (repeatedMs[at - 1] ?? 0) > 20);
    expect(repeatedMs).toHaveLength(10);
    expect(batches.length).toBeLessThanOrEqual(2);
  }));

test("heartbeats do not keep a client with a node that its calls no longer reach", () =>
  runScenario(async (scenario) => {
    const { seen, leader, queue, worker, nextHeartbeat } = await startWorker(scenario);
    await nextHeartbeat();
    // The next heartbeat arrives while the send waits.
    await scenario.stack.sleep(1_500);
    seen.unreachable = leader;
    void queue.send("job");
    await scenario.stack.sleep(1_900);
    expect(worker.stats().running).toBe(1);
  }));

test("an idle worker of a small fleet connects to all other nodes as soon as its node fails", () =>
  runScenario(async (scenario) => {
    const { seen, leader } = await startWorker(scenario);
    crash(scenario, leader, seen);
    await scenario.stack.sleep(40);
    expect(seen.dialled).toHaveLength(2);
  }));

test("an idle worker of a large fleet waits, connects to one node, and stops dialling the lost node", () =>
  runScenario(async (scenario) => {
    const { seen, leader, worker, producer } = await startWorker(scenario, SPREAD_MS);
    crash(scenario, leader, seen);
    await scenario.stack.sleep(SPREAD_MS / 2 - 100);
    expect(seen.dialled).toEqual([]);
    await scenario.stack.sleep(5_000);
    expect(seen.dialled).toHaveLength(1);
    await producer.queue("jobs").send("job");
    await scenario.until("the job to start", () => worker.stats().running === 1);
    expect(seen.dialled).not.toContain(leader);
  }));

test("an idle worker of a large fleet tries all nodes if the first does not respond", () =>
  runScenario(async (scenario) => {
    const { seen, leader } = await startWorker(scenario, SPREAD_MS);
    crash(scenario, leader, seen);
    seen.ignoresNextDial = true;
    seen.polled = [];
    await scenario.stack.sleep(SPREAD_MS / 2 + 1_100);
    expect(new Set(seen.dialled).size).toBe(3);
    expect(seen.polled).toHaveLength(1);
  }));

test("a send ends the wait of a large fleet's idle worker", () =>
  runScenario(async (scenario) => {
    const { seen, leader, queue } = await startWorker(scenario, SPREAD_MS);
    crash(scenario, leader, seen);
    await scenario.stack.sleep(200);
    const sent = queue.send("job");
    await scenario.stack.sleep(10);
    expect(new Set(seen.dialled).size).toBe(3);
    await sent;
  }));

test("an idle worker of a large fleet reconnects at once if a lease of its queue could end during the wait", () =>
  runScenario(async (scenario) => {
    const { seen, leader } = await startWorker(scenario, SPREAD_MS, 9_000);
    crash(scenario, leader, seen);
    await scenario.stack.sleep(40);
    expect(seen.dialled).toHaveLength(2);
  }));

test("a worker of a large fleet reconnects at once while it holds a lease", () =>
  runScenario(async (scenario) => {
    const { seen, leader, worker, producer } = await startWorker(scenario, SPREAD_MS);
    await producer.queue("jobs").send("job");
    await scenario.until("the job to start", () => worker.stats().running === 1);
    crash(scenario, leader, seen);
    await scenario.stack.sleep(40);
    expect(seen.dialled).toHaveLength(2);
  }));
