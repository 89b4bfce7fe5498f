/** Sends random bytes to the ports of a real cluster, which must stay up and keep its data. */
import { connect } from "node:net";
import { describe, expect, test } from "vitest";
import { shareCluster } from "../harness/fixture.ts";
import { HttpQueue } from "../harness/http-queue.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";

const SEED = 1;
const ROUNDS = 60;

const shared = shareCluster();

describe("random bytes", () => {
  test.each(["client", "peer"] as const)(
    "random bytes on the %s port crash no node",
    async (port) => {
      const cluster = await shared();
      const load = await startLoad({ endpoints: cluster.endpoints }, [{ name: port }], {
        workers: false,
      });
      const next = generator(SEED);
      for (let round = 0; round < ROUNDS; round += 1) {
        const layout = cluster.nodes[round % cluster.nodes.length];
        if (layout === undefined) break;
        await sendRawBytes(
          port === "client" ? layout.clientPort : layout.peerPort,
          garbageOf(next, round),
        );
      }
      expect(cluster.running).toEqual([1, 2, 3]);
      await cluster.leader();
      await expectCleanDrain(load);
    },
  );

  test("a random request body is rejected with a 4xx status and changes nothing", async () => {
    const cluster = await shared();
    const url = cluster.url(1);
    const queue = await HttpQueue.create(url, "work");
    await queue.send(5);
    const next = generator(7);
    for (const type of ["application/json", "application/proto", "application/x-amz-json-1.0"]) {
      for (const path of ["/kqueuey.v1.QueueService/Send", "/", "/nowhere"]) {
        const bytes = garbageOf(next, 2);
        const response = await fetch(`${url}${path}`, {
          method: "POST",
          headers: { "content-type": type, "x-amz-target": "AmazonSQS.SendMessage" },
          body: new Uint8Array(bytes),
        });
        expect(response.status).toBeGreaterThanOrEqual(400);
        expect(response.status).toBeLessThan(500);
        await response.text();
      }
    }
    expect(await queue.depth()).toEqual({ available: 5, inFlight: 0, delayed: 0 });
  });
});

/** Writes bytes to a local port and waits until the node closes the connection or it has been idle for 100 ms. */
function sendRawBytes(port: number, bytes: Buffer): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    socket.setTimeout(100, () => socket.destroy());
    socket.on("error", () => undefined);
    socket.on("data", () => undefined);
    socket.once("close", () => resolve());
    socket.write(bytes);
  });
}

/** Returns random bytes, optionally after a malformed HTTP header, an oversized length or a protocol upgrade. */
function garbageOf(next: () => number, kind: number): Buffer {
  const noise = Buffer.from(Array.from({ length: 1 + (next() % 4_096) }, () => next() % 256));
  const heads = [
    "",
    "POST /kqueuey.v1.QueueService/Send HTTP/1.1\r\ncontent-length: 99999999999\r\n\r\n",
    "",
    "GET / HTTP/9.9\r\n\0\0\r\n\r\n",
    "\xff\xff\xff\xff",
    "GET /kqueuey.v1/stream HTTP/1.1\r\nconnection: upgrade\r\nupgrade: websocket\r\n" +
      "sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n",
    "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
  ];
  return Buffer.concat([Buffer.from(heads[kind % heads.length] ?? "", "latin1"), noise]);
}

/** A small seeded generator of 32-bit numbers (mulberry32). */
function generator(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return (mixed ^ (mixed >>> 14)) >>> 0;
  };
}
