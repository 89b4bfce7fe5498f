/** Finds free TCP ports on 127.0.0.1. */
import { createServer, type Server } from "node:net";

/** The ports are below the ephemeral range, so that no outgoing connection takes the port of a killed node. */
const FIRST = 15_000;
const LAST = 31_000;

/** Each Vitest worker has its own part of the range, so that a parallel test does not take a killed node's port. */
const LANES = 8;
const LANE_WIDTH = (LAST - FIRST) / LANES;
const lane = Number(process.env["VITEST_POOL_ID"] ?? 0) % LANES;

/** Ports are tried in order from a random start, so a test's next cluster does not take the port of a stopped node. */
let position = Math.floor(Math.random() * LANE_WIDTH);

/** Returns the first of `span` consecutive ports. */
function nextPort(span = 1): number {
  if (position + span > LANE_WIDTH) position = 0;
  position += span;
  return FIRST + lane * LANE_WIDTH + position - span;
}

/** Returns `count` distinct ports that are currently free. */
export async function freePorts(count: number): Promise<number[]> {
  const held: Server[] = [];
  const ports: number[] = [];
  try {
    while (ports.length < count) {
      const port = nextPort();
      const server = await tryListen(port);
      if (server === undefined) continue;
      held.push(server);
      ports.push(port);
    }
    return ports;
  } finally {
    await Promise.all(held.map((server) => new Promise((done) => server.close(done))));
  }
}

function tryListen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(undefined));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}

/** Returns a base port such that the port at each of `offsets` from it is free. */
export async function freePortBase(offsets: readonly number[]): Promise<number> {
  for (;;) {
    const base = nextPort(Math.max(...offsets) + 1);
    const servers = await Promise.all(offsets.map((offset) => tryListen(base + offset)));
    const free = servers.every((server) => server !== undefined);
    await Promise.all(
      servers.map((server) => new Promise((done) => (server ? server.close(done) : done(0)))),
    );
    if (free) return base;
  }
}
