/** Tests how a node fetches corrupt data from its peers, including timeouts, retries and log output. */
import { groupId, logIndex, monotonic, type NodeId, nodeId, Prng } from "@kqueuey/base";
import type { RepairSource } from "@kqueuey/storage";
import { describe, expect, test } from "vitest";
import { peerRepairDefaults } from "../../test/default-deps.ts";
import {
  decodeRepairMessage,
  encodeRepairMessage,
  type RepairMessage,
} from "../wire/repair-message.ts";
import { PeerRepair } from "./peer-repair.ts";

const GROUP = groupId(0);
const INTACT = Uint8Array.of(1, 2, 3);
const TARGET = { kind: "entry", entry: logIndex(5), length: 3, crc: 9 } as const;

/** The state of a repair request. It is "waits" until the request completes. */
interface Result {
  response: Uint8Array | undefined | "waits";
  responses: number;
}

/** Nodes that exchange messages in rounds. Messages to the nodes in `unreachable` are dropped. */
class Nodes {
  readonly unreachable = new Set<NodeId>();
  /** The nodes whose disks were wiped and that have not caught up yet. */
  readonly wiped = new Set<NodeId>();
  readonly requested: NodeId[] = [];
  /** The log output of node 1. */
  readonly logged: { readonly level: string; readonly event: string; readonly fields: object }[] =
    [];
  readonly #nodes = new Map<NodeId, PeerRepair>();
  #tasks: (() => void)[] = [];

  constructor(count = 3) {
    const ids = Array.from({ length: count }, (_, at) => nodeId(at + 1));
    for (const id of ids) {
      const exchange = new PeerRepair({
        ...peerRepairDefaults(),
        random: new Prng(id),
        peers: () => ids.filter((other) => other !== id),
        isAbandoned: () => false,
        hasIntactLog: () => !this.wiped.has(id),
        send: (to, group, message) => {
          const bytes = encodeRepairMessage(message);
          this.#tasks.push(() => this.#arrive({ from: id, to, group }, bytes));
        },
        later: (task) => this.#tasks.push(task),
        log: (level, event, fields) => {
          if (id === 1) this.logged.push({ level, event, fields });
        },
      });
      this.#nodes.set(id, exchange);
    }
  }

  serveRepairs(id: number, source: RepairSource): void {
    this.#nodes.get(nodeId(id))?.of(GROUP).serveFrom(source);
  }

  /** The reason why node 1 is blocked. */
  get whyStuck(): string | undefined {
    return this.#nodes.get(nodeId(1))?.whyStuck();
  }

  /** Starts a repair request on node 1. */
  repair(isRequired = false, group = GROUP): Result {
    return this.repairOn(1, isRequired, group);
  }

  repairOn(id: number, isRequired = false, group = GROUP): Result {
    const result: Result = { response: "waits", responses: 0 };
    const isValid = (bytes: Uint8Array): boolean => bytes.length === 3;
    const repair = { target: TARGET, where: "x", isRequired, isValid };
    this.#nodes
      .get(nodeId(id))
      ?.of(group)
      .fetch(repair, (bytes) => {
        result.response = bytes;
        result.responses += 1;
      });
    return result;
  }

  /** Notifies node 1 that a peer is available again. */
  peerAvailable(id: number): void {
    this.#nodes.get(nodeId(1))?.peerAvailable(nodeId(id));
  }

  run(nowMs: number): void {
    for (const node of this.#nodes.values()) node.tick(monotonic(nowMs));
    for (let rounds = 0; rounds < 6; rounds++) for (const task of this.#tasks.splice(0)) task();
  }

  #arrive(
    route: { readonly from: NodeId; readonly to: NodeId; readonly group: typeof GROUP },
    bytes: Uint8Array,
  ): void {
    const message: RepairMessage | undefined = decodeRepairMessage(bytes);
    if (message === undefined || this.unreachable.has(route.to)) return;
    if (message.kind === "request") this.requested.push(route.to);
    this.#nodes.get(route.to)?.onMessage(route.from, route.group, message);
  }
}

test("a repair uses the first response that verifies and ignores invalid ones", () => {
  const nodes = new Nodes();
  nodes.serveRepairs(2, (_, done) => done(Uint8Array.of(1)));
  nodes.serveRepairs(3, (target, done) => done(target.entry === TARGET.entry ? INTACT : undefined));
  const result = nodes.repair();
  nodes.run(1);
  expect(result.response).toEqual(INTACT);
});

test("a repair fails immediately when no peer has the data", () => {
  const nodes = new Nodes();
  for (const id of [2, 3]) nodes.serveRepairs(id, (_, done) => done(undefined));
  const result = nodes.repair();
  nodes.run(1);
  expect(result.response).toBeUndefined();
});

test("repair waits only once for a silent peer, and uses that peer again when it returns", () => {
  const nodes = new Nodes();
  nodes.serveRepairs(2, (_, done) => done(undefined));
  nodes.unreachable.add(nodeId(3));
  const first = nodes.repair();
  for (const nowMs of [1, 600, 1_200]) nodes.run(nowMs);
  expect(first.response).toBe("waits");
  nodes.run(10_000);
  expect(first.response).toBeUndefined();
  const second = nodes.repair();
  nodes.run(10_001);
  expect(second.response).toBeUndefined();
  nodes.unreachable.clear();
  nodes.peerAvailable(3);
  nodes.serveRepairs(3, (_, done) => done(INTACT));
  const third = nodes.repair();
  nodes.run(10_002);
  expect(third.response).toEqual(INTACT);
});

test("a repair of required data keeps waiting until a majority reports that the data is not needed", () => {
  const nodes = new Nodes();
  nodes.serveRepairs(2, (_, done) => done(undefined));
  nodes.serveRepairs(3, (_, done) => done("lost"));
  const result = nodes.repair(true);
  for (const nowMs of [1, 5_000, 50_000]) nodes.run(nowMs);
  expect(result.response).toBe("waits");
  nodes.serveRepairs(3, (_, done) => done(undefined));
  nodes.run(200_000);
  expect(result.response).toBeUndefined();
});

test.each([2, 3])(
  "in a cluster of %i, a repair of required data keeps waiting if a peer lacks it because it was wiped",
  (count) => {
    const nodes = new Nodes(count);
    for (let id = 2; id <= count; id++) nodes.serveRepairs(id, (_, done) => done(undefined));
    nodes.wiped.add(nodeId(2));
    const result = nodes.repair(true);
    for (const nowMs of [1, 5_000, 50_000]) nodes.run(nowMs);
    expect(result.response).toBe("waits");
    expect(nodes.whyStuck).toContain("log entry 5 is corrupt on this node and on node 2");
    nodes.wiped.clear();
    nodes.run(200_000);
    expect(result.response, "the peer has caught up and is past the entry").toBeUndefined();
  },
);

describe("starting a repair", () => {
  /** Starts a repair with a fixed random number, and returns the immediate messages and results. */
  const startRepair = (drawn: number, peers: readonly number[]) => {
    const sent: RepairMessage[] = [];
    const responses: (Uint8Array | undefined)[] = [];
    const exchange = new PeerRepair({
      ...peerRepairDefaults(),
      random: { nextU32: () => drawn },
      peers: () => peers.map(nodeId),
      isAbandoned: () => false,
      hasIntactLog: () => true,
      send: (_to, _group, message) => sent.push(message),
      later: (task) => task(),
      log: () => undefined,
    });
    const question = { target: TARGET, where: "x", isRequired: true, isValid: () => true };
    exchange.of(GROUP).fetch(question, (response) => responses.push(response));
    return { sent, responses };
  };

  test("each process uses its own range of 2^20 request serials", () => {
    const serials = [0, 1, 2].map((drawn) => startRepair(drawn, [2]).sent[0]?.serial);
    expect(serials).toEqual([1, 1_048_577, 2_097_153]);
  });

  test("a repair on a node without peers fails immediately", () => {
    expect(startRepair(0, []).responses).toEqual([undefined]);
    expect(startRepair(0, [2]).responses).toEqual([]);
  });
});

test("a silent peer is retried twice a second and times out after three seconds", () => {
  const nodes = new Nodes();
  nodes.serveRepairs(2, (_, done) => done(undefined));
  const result = nodes.repair();
  for (const nowMs of [0, 499, 500, 999, 1_000, 2_400, 2_899]) nodes.run(nowMs);
  expect(nodes.requested).toEqual([2, 3, 3, 3, 3].map(nodeId));
  expect(result.response).toBe("waits");
  nodes.run(3_000);
  expect(result).toEqual({ response: undefined, responses: 1 });
  expect(nodes.requested).toHaveLength(5);
  const next = nodes.repair();
  nodes.run(3_001);
  expect(next).toEqual({ response: undefined, responses: 1 });
  expect(nodes.logged.map(({ event }) => event)).toEqual(["storage.repaired"]);
});

test("each repair completes once, and only with a response for its own group", () => {
  const nodes = new Nodes();
  nodes.serveRepairs(2, (_, done) => {
    done(INTACT);
    done(INTACT);
  });
  const [first, second, other] = [nodes.repair(), nodes.repair(), nodes.repair(false, groupId(1))];
  nodes.run(1);
  expect([first, second]).toEqual([
    { response: INTACT, responses: 1 },
    { response: INTACT, responses: 1 },
  ]);
  expect(other.response).toBe("waits");
});

test.each([
  [1, 0],
  [2, 1],
  [3, 2],
  [4, 3],
  [5, 3],
])(
  "in a cluster of %i, a repair of required data fails once %i peers report that the data is not needed",
  (count, needed) => {
    const nodes = new Nodes(count);
    const result = nodes.repair(true);
    for (let without = 0; without < needed; without++) {
      nodes.run(without * 500);
      expect(result.response).toBe("waits");
      nodes.serveRepairs(without + 2, (_, done) => done(undefined));
    }
    nodes.run(needed * 500);
    expect(result).toEqual({ response: undefined, responses: 1 });
  },
);

test("waiting for required data is logged at growing intervals, and as an error if peers lost it too", () => {
  const nodes = new Nodes();
  nodes.serveRepairs(2, (_, done) => done(undefined));
  nodes.repair(true);
  const loggedAt: number[] = [];
  for (let nowMs = 0; nowMs <= 220_000; nowMs += 500) {
    nodes.run(nowMs);
    if (nodes.logged.length > loggedAt.length) loggedAt.push(nowMs);
  }
  expect(loggedAt).toEqual([3_000, 9_000, 21_000, 45_000, 93_000, 153_000, 213_000]);
  const what = "log entry 5 is corrupt and required: waiting for another node to supply it";
  const fields = { what, where: "x", asked: "3" };
  expect(nodes.logged[0]).toEqual({ level: "warn", event: "storage.waiting", fields });
  expect(nodes.whyStuck).toBeUndefined();
  nodes.serveRepairs(3, (_, done) => done("lost"));
  nodes.run(273_000);
  nodes.run(333_000);
  const gone = "log entry 5 is corrupt on this node and on node 3: no node has an intact copy";
  expect(nodes.whyStuck).toContain(gone);
  const last = nodes.logged.at(-1);
  expect(last).toMatchObject({ level: "error", fields: { what: nodes.whyStuck } });
});

test("only missing required data blocks a node, and the reported reason names the nodes that may have the data", () => {
  const nodes = new Nodes(4);
  for (const id of [2, 3]) nodes.serveRepairs(id, (_, done) => done("lost"));
  nodes.repair();
  nodes.run(0);
  expect(nodes.whyStuck).toBeUndefined();
  nodes.repair(true);
  nodes.run(1);
  expect(nodes.whyStuck).toContain(
    "on this node and on nodes 2, 3: start node 4, which may have an intact copy",
  );
  for (const id of [2, 3]) nodes.serveRepairs(id, (_, done) => done(Uint8Array.of(1)));
  nodes.run(3_001);
  expect(nodes.whyStuck, "the peers now return data, although it is invalid").toBeUndefined();
});

test("the numbers of repaired and missing items are logged at most once a second", () => {
  const nodes = new Nodes();
  nodes.serveRepairs(2, (_, done) => done(INTACT));
  nodes.repair();
  nodes.repair();
  nodes.run(0);
  nodes.run(10);
  const last = "x, entry 5";
  const event = "storage.repaired";
  const repaired = { level: "info", event, fields: { repaired: 2, missing: 0, last } };
  expect(nodes.logged).toEqual([repaired]);
  for (const id of [2, 3]) nodes.serveRepairs(id, (_, done) => done(undefined));
  nodes.repair();
  nodes.run(20);
  nodes.run(1_009);
  expect(nodes.logged).toHaveLength(1);
  nodes.run(1_010);
  expect(nodes.logged).toHaveLength(2);
  nodes.run(9_000);
  const missing = { level: "warn", event, fields: { repaired: 0, missing: 1, last } };
  expect(nodes.logged).toEqual([repaired, missing]);
});

test("repair waits again for a timed-out peer once it sends any message", () => {
  const nodes = new Nodes();
  nodes.serveRepairs(2, (_, done) => done(undefined));
  nodes.repair();
  for (const nowMs of [0, 3_000]) nodes.run(nowMs);
  nodes.serveRepairs(3, (_, done) => done(undefined));
  nodes.repairOn(3);
  nodes.run(3_001);
  nodes.serveRepairs(3, (_, done) => done(INTACT));
  const result = nodes.repair();
  nodes.run(3_002);
  expect(result.response).toEqual(INTACT);
});

test("a peer that becomes available is retried immediately", () => {
  const nodes = new Nodes();
  nodes.serveRepairs(2, (_, done) => done(undefined));
  const result = nodes.repair();
  nodes.run(0);
  nodes.serveRepairs(3, (_, done) => done(INTACT));
  nodes.run(100);
  expect(result.response).toBe("waits");
  nodes.peerAvailable(3);
  nodes.run(101);
  expect(result.response).toEqual(INTACT);
});

test("a peer that had lost the data is retried immediately when it reconnects, regardless of the backoff", () => {
  const nodes = new Nodes();
  for (const id of [2, 3]) nodes.serveRepairs(id, (_, done) => done("lost"));
  const result = nodes.repair(true);
  for (const nowMs of [0, 3_000, 9_000, 21_000]) nodes.run(nowMs);
  nodes.serveRepairs(3, (_, done) => done(INTACT));
  nodes.run(22_000);
  expect(result.response).toBe("waits");
  nodes.peerAvailable(3);
  nodes.run(22_010);
  expect(result.response).toEqual(INTACT);
});

test("a repair started right after a process pause gets the full timeout", () => {
  const nodes = new Nodes();
  for (const id of [2, 3]) nodes.serveRepairs(id, (_, done) => done(INTACT));
  nodes.run(0);
  const result = nodes.repair();
  nodes.run(60_000);
  expect(result.response).toEqual(INTACT);
});
