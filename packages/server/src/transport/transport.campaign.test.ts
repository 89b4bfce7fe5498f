/** Tests the peer transport over real sockets, through a proxy that can partition or stall the connection. */

import { connect, createServer, type Server, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { createServer as createTlsServer } from "node:tls";
import { BufferPool, incarnation, type NodeId, nodeId } from "@kqueuey/base";
import { afterEach, expect, test } from "vitest";
import { transportDefaults, transportEventDefaults } from "../../test/default-deps.ts";
import { until } from "../../test/until.ts";
import { type PeerSockets, plainSockets } from "./peer-sockets.ts";
import { Transport, type TransportOptions } from "./transport.ts";

const [one, two] = [nodeId(1), nodeId(2)];
const HOST = "127.0.0.1";
const MIB = 1_048_576;

/** A TCP proxy that can simulate a partition, in which it silently discards all data. */
class FaultyProxy {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #isCut = false;
  /** Simulates a peer that has stopped reading. */
  isStuck = false;
  connections = 0;
  keepalives = 0;

  constructor(to: () => number) {
    this.#server = createServer((near) => {
      this.connections += 1;
      this.#sockets.add(near);
      near.on("error", () => near.destroy());
      if (this.#isCut) return;
      const far = connect({ host: HOST, port: to() });
      this.#sockets.add(far);
      far.on("error", () => far.destroy());
      near.on("data", (bytes) => {
        if (!this.#isCut) far.write(bytes);
        if (this.isStuck) near.pause();
      });
      far.on("data", (bytes) => {
        if (bytes.length === 1) this.keepalives += 1;
        if (!this.#isCut) near.write(bytes);
      });
      near.on("close", () => {
        if (!this.#isCut) far.destroy();
      });
      far.on("close", () => {
        if (!this.#isCut) near.destroy();
      });
    });
  }

  async open(): Promise<number> {
    await new Promise<void>((done) => this.#server.listen(0, HOST, done));
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  }

  cut(): void {
    this.#isCut = true;
  }

  /**
   * Ends the partition for new connections. Existing ones stay silent, as they would during TCP's retransmission
   * backoff.
   */
  heal(): void {
    this.#isCut = false;
    for (const socket of this.#sockets) socket.removeAllListeners("data").resume();
  }

  flow(): void {
    this.isStuck = false;
    for (const socket of this.#sockets) socket.resume();
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}

interface Endpoint {
  readonly transport: Transport;
  readonly wire: FaultyProxy;
  readonly events: string[];
  readonly frames: Uint8Array[];
  /** For each report of a partial frame, the number of frames that were complete. */
  readonly partialFrames: number[];
}

const opened: { close(): unknown }[] = [];
afterEach(async () => {
  for (const thing of opened.splice(0)) await thing.close();
});

/** Starts two nodes that connect to each other through proxies. */
async function startPair(
  options: Partial<TransportOptions> = {},
  canConnect = true,
): Promise<[Endpoint, Endpoint]> {
  const ports = new Map<NodeId, number>();
  const make = async (id: NodeId, peer: NodeId): Promise<Endpoint> => {
    const wire = new FaultyProxy(() => ports.get(peer) ?? 0);
    const [events, frames]: [string[], Uint8Array[]] = [[], []];
    const partialFrames: number[] = [];
    const transport = new Transport(
      {
        ...transportDefaults(),
        id,
        clusterId: new Uint8Array(16),
        listen: { host: HOST, port: 0 },
        peers: [{ id: peer, host: HOST, port: await wire.open() }],
        frameBytesMax: 16 * MIB,
        promptBytesMax: 32 * MIB,
        deferrableBytesMax: 8 * MIB,
        silentAfterMs: 600,
        nonce: id,
        incarnation: () => incarnation(1),
        ...options,
      },
      {
        ...transportEventDefaults(),
        onFrame: (_from, channel, frame) => {
          if (channel === "main") frames.push(frame);
        },
        onPartialFrame: () => partialFrames.push(frames.length),
        onPeerUp: (_peer, channel) => events.push(`up ${channel}`),
        onPeerDown: (_peer, channel) => events.push(`down ${channel}`),
        onSilent: (_peer, channel) => events.push(`silent ${channel}`),
        onRejected: ({ verdict }) => events.push(verdict),
      },
    );
    opened.push(transport, wire);
    return { transport, wire, events, frames, partialFrames };
  };
  const pair: [Endpoint, Endpoint] = [await make(one, two), await make(two, one)];
  for (const [at, { transport }] of pair.entries()) {
    await transport.open();
    ports.set(at === 0 ? one : two, transport.port);
  }
  if (canConnect) await until(() => pair.every(({ events }) => events.includes("up main")));
  return pair;
}

test("a frame that arrives slowly is reported before it is complete", async () => {
  const [left, right] = await startPair({ silentAfterMs: 60_000 });
  left.wire.isStuck = true;
  left.transport.send(two, "main", [new Uint8Array(15 * MIB)]);
  await until(async () => {
    // Without a pause between its chunks, the whole frame can arrive before a report is due.
    await pause(20);
    left.wire.flow();
    left.wire.isStuck = true;
    return right.partialFrames.length > 0;
  });
  expect(right.partialFrames[0]).toBe(0);
});

test("a silent connection is dropped and redialled, and both ends are notified", async () => {
  const [left, right] = await startPair();
  left.wire.cut();
  right.wire.cut();
  const expected = ["silent main", "down main"];
  await until(() => [left, right].every(({ events }) => expected.every((e) => events.includes(e))));
  expect(left.transport.isUp(two)).toBe(false);
  left.wire.heal();
  right.wire.heal();
  await until(() => left.transport.isUp(two) && right.transport.isUp(one));
  left.frames.length = 0;
  expect(right.transport.send(one, "main", [new Uint8Array([7])])).toBe(true);
  await until(() => left.frames.length > 0);
  expect([...(left.frames[0] ?? [])]).toEqual([7]);
});

test("a quiescent node drops a connection that is cut while the peer's own connection works", async () => {
  const [left, right] = await startPair({ silentAfterMs: 1_300, isQuiescent: () => true });
  await until(() => left.wire.keepalives >= 2);
  left.wire.cut();
  await until(() => {
    right.transport.send(one, "main", [new Uint8Array(1)]);
    return left.events.includes("silent main");
  });
  await until(() => !left.transport.isUp(two));
  expect(left.events).toContain("down main");
});

test("an idle connection stays up while the peer is active on another channel", async () => {
  const [left, right] = await startPair();
  for (let i = 1; i <= 12; i++) {
    left.transport.send(two, "main", [new Uint8Array(i)]);
    right.transport.send(one, "main", [new Uint8Array(i)]);
    await until(() => left.frames.length === i && right.frames.length === i);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  for (const { events } of [left, right]) expect(events.sort()).toEqual(["up bulk", "up main"]);
});

test("urgent frames overtake queued deferrable frames, which are rejected once their queue is full", async () => {
  const [left, right] = await startPair({ silentAfterMs: 60_000 });
  left.wire.isStuck = true;
  const large = new Uint8Array(MIB).fill(1);
  let taken = 0;
  while (left.transport.send(two, "main", [large], "deferrable")) taken += 1;
  expect(taken).toBeGreaterThanOrEqual(8);
  expect(taken).toBeLessThan(12);
  expect(left.transport.send(two, "main", [new Uint8Array([2])])).toBe(true);
  left.wire.flow();
  await until(() => right.frames.length === taken + 1);
  const small = right.frames.findIndex((frame) => frame.length === 1);
  expect(small).toBeLessThan(4);
  expect(left.events).not.toContain("down main");
});

test("a peer that stops reading loses the connection instead of silently losing frames", async () => {
  const [left] = await startPair({ silentAfterMs: 60_000, promptBytesMax: 4 * MIB });
  left.wire.isStuck = true;
  while (left.transport.send(two, "main", [new Uint8Array(MIB)]));
  await until(() => left.events.includes("down main"));
});

test("a connection stuck before the TLS handshake does not delay close", async () => {
  const sockets = {
    ...plainSockets,
    listen: (accept: (socket: Socket) => void) => createTlsServer({}, accept),
  };
  const [{ transport }] = await startPair({ sockets }, false);
  const visitor = connect({ host: HOST, port: transport.port });
  opened.push({ close: () => visitor.destroy() });
  await new Promise((resolve) => visitor.once("connect", resolve));
  await transport.close();
  expect(transport.port).toBe(0);
});

/**
 * Sockets with a handshake that stands in for TLS: the dialler waits for one byte. The listener is overloaded. It
 * stalls at first, and then spends `handshakeMs` on each connection in turn, even on one that the dialler has abandoned.
 */
function overloadedSockets(stallMs: number, handshakeMs: number): PeerSockets {
  return {
    ...plainSockets,
    readyOf: () => "secureConnect",
    dial: (dial) => {
      const socket = plainSockets.dial(dial);
      return socket.once("data", () => socket.emit("secureConnect"));
    },
    listen: (accept) => {
      let backlog = pause(stallMs);
      return createServer((socket) => {
        socket.on("error", () => socket.destroy());
        backlog = backlog.then(async () => {
          await pause(handshakeMs, undefined, { ref: false });
          socket.write(new Uint8Array(1));
          accept(socket);
        });
      });
    },
  };
}

test("nodes connect to a peer that is too busy to complete a TLS handshake in the usual time", async () => {
  const sockets = overloadedSockets(1_000, 1_200);
  const pair = await startPair({ sockets, silentAfterMs: 60_000 }, false);
  const channels = ["up main", "up bulk"];
  await until(() => pair.every(({ events }) => channels.every((up) => events.includes(up))));
  expect(pair.map(({ transport }, at) => transport.isUp(at === 0 ? two : one))).toEqual([
    true,
    true,
  ]);
});

test("a pooled chunk is not reused until the socket has written it", async () => {
  let freed = 0;
  const buffers = new BufferPool({
    slabBytesMin: 0,
    freeBytesMax: 16 * MIB,
    create: (length) => new Uint8Array(length),
    onFree: (slab) => {
      slab.fill(0);
      freed += 1;
    },
  });
  const [a, b] = await startPair({ buffers, silentAfterMs: 60_000 });
  for (let value = 1; value <= 8; value++) {
    const chunk = buffers.allocate(MIB).fill(value);
    a.transport.send(two, "main", [chunk]);
    buffers.release(chunk);
  }
  await expect.poll(() => [b.frames.length, freed], { timeout: 20_000 }).toEqual([8, 8]);
  expect(b.frames.every((frame, at) => Buffer.alloc(MIB, at + 1).equals(frame))).toBe(true);
});
