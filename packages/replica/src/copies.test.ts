/** Tests how a node fetches corrupt data from its peers, including timeouts, retries and log output. */
import { groupId, logIndex, monotonic, type NodeId, nodeId, Prng } from "@kqueuey/base";
import type { RepairSource } from "@kqueuey/storage";
import { describe, expect, test } from "vitest";
import { CopyExchange } from "./copies.ts";
import { type CopyMessage, decodeCopyMessage, encodeCopyMessage } from "./wire/copy-message.ts";

const GROUP = groupId(0);
const RIGHT = Uint8Array.of(1, 2, 3);
const WANTED = { kind: "entry", entry: logIndex(5), length: 3, crc: 9 } as const;

/** The state of a repair request. It is "waits" until the request completes. */
interface Result {
  answer: Uint8Array | undefined | "waits";
  answers: number;
}

/** Nodes that exchange messages in rounds. Messages to the nodes in `unreachable` are dropped. */
class Nodes {
  readonly deaf = new Set<NodeId>();
  readonly older = new Set<NodeId>();
  /** The nodes whose disks were wiped and that have not caught up yet. */
  readonly emptied = new Set<NodeId>();
  readonly asked: NodeId[] = [];
  /** The log output of node 1. */
  readonly logged: { readonly level: string; readonly event: string; readonly fields: object }[] =
    [];
  readonly #nodes = new Map<NodeId, CopyExchange>();
  #turn: (() => void)[] = [];

  constructor(count = 3) {
    const ids = Array.from({ length: count }, (_, at) => nodeId(at + 1));
    for (const id of ids) {
      const exchange = new CopyExchange({
        random: new Prng(id),
        peers: () => ids.filter((other) => other !== id),
        understands: (peer) => !this.older.has(peer),
        remembers: () => !this.emptied.has(id),
        send: (to, group, message) => {
          const bytes = encodeCopyMessage(message);
          this.#turn.push(() => this.#arrive({ from: id, to, group }, bytes));
        },
        later: (task) => this.#turn.push(task),
        log: (level, event, fields) => {
          if (id === 1) this.logged.push({ level, event, fields });
        },
      });
      this.#nodes.set(id, exchange);
    }
  }

  lend(id: number, lender: RepairSource): void {
    this.#nodes.get(nodeId(id))?.of(GROUP).serveFrom(lender);
  }

  /** The reason why node 1 is blocked. */
  get whyStuck(): string | undefined {
    return this.#nodes.get(nodeId(1))?.whyStuck();
  }

  /** Starts a repair request on node 1. */
  ask(isVital = false, group = GROUP): Result {
    return this.askFrom(1, isVital, group);
  }

  askFrom(id: number, isVital = false, group = GROUP): Result {
    const result: Result = { answer: "waits", answers: 0 };
    const isRight = (bytes: Uint8Array): boolean => bytes.length === 3;
    const ask = { wanted: WANTED, where: "x", isVital, isRight };
    this.#nodes
      .get(nodeId(id))
      ?.of(group)
      .fetch(ask, (bytes) => {
        result.answer = bytes;
        result.answers += 1;
      });
    return result;
  }

  /** Notifies node 1 that a peer is available again. */
  welcome(id: number): void {
    this.#nodes.get(nodeId(1))?.welcome(nodeId(id));
  }

  run(nowMs: number): void {
    for (const node of this.#nodes.values()) node.tick(monotonic(nowMs));
    for (let turns = 0; turns < 6; turns++) for (const task of this.#turn.splice(0)) task();
  }

  #arrive(
    way: { readonly from: NodeId; readonly to: NodeId; readonly group: typeof GROUP },
    bytes: Uint8Array,
  ): void {
    const message: CopyMessage | undefined = decodeCopyMessage(bytes);
    if (message === undefined || this.deaf.has(way.to)) return;
    if (message.kind === "ask") this.asked.push(way.to);
    this.#nodes.get(way.to)?.onMessage(way.from, way.group, message);
  }
}

test("the first right answer is taken, wrong ones are not", () => {
  const nodes = new Nodes();
  nodes.lend(2, (_, done) => done(Uint8Array.of(1)));
  nodes.lend(3, (wanted, done) => done(wanted.entry === WANTED.entry ? RIGHT : undefined));
  const result = nodes.ask();
  nodes.run(1);
  expect(result.answer).toEqual(RIGHT);
});

test("who has all the others' no does not wait", () => {
  const nodes = new Nodes();
  for (const id of [2, 3]) nodes.lend(id, (_, done) => done(undefined));
  const result = nodes.ask();
  nodes.run(1);
  expect(result.answer).toBeUndefined();
});

test("a silent node is asked again, waited for once, and believed when it speaks", () => {
  const nodes = new Nodes();
  nodes.lend(2, (_, done) => done(undefined));
  nodes.deaf.add(nodeId(3));
  const first = nodes.ask();
  for (const nowMs of [1, 600, 1_200]) nodes.run(nowMs);
  expect(first.answer).toBe("waits");
  nodes.run(10_000);
  expect(first.answer).toBeUndefined();
  const second = nodes.ask();
  nodes.run(10_001);
  expect(second.answer).toBeUndefined();
  nodes.deaf.clear();
  nodes.welcome(3);
  nodes.lend(3, (_, done) => done(RIGHT));
  const third = nodes.ask();
  nodes.run(10_002);
  expect(third.answer).toEqual(RIGHT);
});

test("what is vital is waited for until a majority without us can do without", () => {
  const nodes = new Nodes();
  nodes.lend(2, (_, done) => done(undefined));
  nodes.lend(3, (_, done) => done("lost"));
  const result = nodes.ask(true);
  for (const nowMs of [1, 5_000, 50_000]) nodes.run(nowMs);
  expect(result.answer).toBe("waits");
  nodes.lend(3, (_, done) => done(undefined));
  nodes.run(200_000);
  expect(result.answer).toBeUndefined();
});

test.each([2, 3])(
  "in a cluster of %i the last copy is kept when the others lack an entry because they forgot",
  (count) => {
    const nodes = new Nodes(count);
    for (let id = 2; id <= count; id++) nodes.lend(id, (_, done) => done(undefined));
    nodes.emptied.add(nodeId(2));
    const result = nodes.ask(true);
    for (const nowMs of [1, 5_000, 50_000]) nodes.run(nowMs);
    expect(result.answer).toBe("waits");
    expect(nodes.whyStuck).toContain("entry 5 of the log is damaged here and on node 2");
    nodes.emptied.clear();
    nodes.run(200_000);
    expect(result.answer, "it was filled again, and is past the entry").toBeUndefined();
  },
);

test("an older program is not asked: it takes in again who gave up", () => {
  const nodes = new Nodes();
  for (const id of [2, 3]) nodes.older.add(nodeId(id));
  const result = nodes.ask(true);
  nodes.run(1);
  expect(result.answer).toBe("waits");
  nodes.run(5_000);
  expect(result.answer).toBeUndefined();
  expect(nodes.asked).toEqual([]);
});

describe("a node that asks", () => {
  /** Starts a repair with a fixed random number, and returns the immediate messages and results. */
  const ask = (drawn: number, peers: readonly number[]) => {
    const sent: CopyMessage[] = [];
    const answers: (Uint8Array | undefined)[] = [];
    const exchange = new CopyExchange({
      random: { nextU32: () => drawn },
      peers: () => peers.map(nodeId),
      understands: () => true,
      remembers: () => true,
      send: (_to, _group, message) => sent.push(message),
      later: (task) => task(),
      log: () => undefined,
    });
    const question = { wanted: WANTED, where: "x", isVital: true, isRight: () => true };
    exchange.of(GROUP).fetch(question, (answer) => answers.push(answer));
    return { sent, answers };
  };

  test("has a million numbers of its own for questions, and so no answer to its last process", () => {
    const serials = [0, 1, 2].map((drawn) => ask(drawn, [2]).sent[0]?.serial);
    expect(serials).toEqual([1, 1_048_577, 2_097_153]);
  });

  test("is told at once that nobody has it when it is alone", () => {
    expect(ask(0, []).answers).toEqual([undefined]);
    expect(ask(0, [2]).answers).toEqual([]);
  });
});

test("who is silent is asked twice a second, and left alone after three seconds", () => {
  const nodes = new Nodes();
  nodes.lend(2, (_, done) => done(undefined));
  const result = nodes.ask();
  for (const nowMs of [0, 499, 500, 999, 1_000, 2_400, 2_899]) nodes.run(nowMs);
  expect(nodes.asked).toEqual([2, 3, 3, 3, 3].map(nodeId));
  expect(result.answer).toBe("waits");
  nodes.run(3_000);
  expect(result).toEqual({ answer: undefined, answers: 1 });
  expect(nodes.asked).toHaveLength(5);
  const next = nodes.ask();
  nodes.run(3_001);
  expect(next).toEqual({ answer: undefined, answers: 1 });
  expect(nodes.logged.map(({ event }) => event)).toEqual(["storage.mended"]);
});

test("questions have answers of their own, which count for their group alone and come once", () => {
  const nodes = new Nodes();
  nodes.lend(2, (_, done) => {
    done(RIGHT);
    done(RIGHT);
  });
  const [first, second, other] = [nodes.ask(), nodes.ask(), nodes.ask(false, groupId(1))];
  nodes.run(1);
  expect([first, second]).toEqual([
    { answer: RIGHT, answers: 1 },
    { answer: RIGHT, answers: 1 },
  ]);
  expect(other.answer).toBe("waits");
});

test.each([
  [1, 0],
  [2, 1],
  [3, 2],
  [4, 3],
  [5, 3],
])(
  "in a cluster of %i what is vital is given up when %i others can do without",
  (count, needed) => {
    const nodes = new Nodes(count);
    const result = nodes.ask(true);
    for (let without = 0; without < needed; without++) {
      nodes.run(without * 500);
      expect(result.answer).toBe("waits");
      nodes.lend(without + 2, (_, done) => done(undefined));
    }
    nodes.run(needed * 500);
    expect(result).toEqual({ answer: undefined, answers: 1 });
  },
);

test("waiting for what is vital is told at growing distances, and that others have lost it, too", () => {
  const nodes = new Nodes();
  nodes.lend(2, (_, done) => done(undefined));
  nodes.ask(true);
  const toldAt: number[] = [];
  for (let nowMs = 0; nowMs <= 220_000; nowMs += 500) {
    nodes.run(nowMs);
    if (nodes.logged.length > toldAt.length) toldAt.push(nowMs);
  }
  expect(toldAt).toEqual([3_000, 9_000, 21_000, 45_000, 93_000, 153_000, 213_000]);
  const what = "entry 5 is damaged and needed: this node goes on when another one gives it";
  const fields = { what, where: "x", asked: "3" };
  expect(nodes.logged[0]).toEqual({ level: "warn", event: "storage.waiting", fields });
  expect(nodes.whyStuck).toBeUndefined();
  nodes.lend(3, (_, done) => done("lost"));
  nodes.run(273_000);
  nodes.run(333_000);
  const gone = "entry 5 of the log is damaged here and on node 3: no node has it any more";
  expect(nodes.whyStuck).toContain(gone);
  const last = nodes.logged.at(-1);
  expect(last).toMatchObject({ level: "error", fields: { what: nodes.whyStuck } });
});

test("a node is stuck on what is vital alone, and is told who may have it", () => {
  const nodes = new Nodes(4);
  for (const id of [2, 3]) nodes.lend(id, (_, done) => done("lost"));
  nodes.ask();
  nodes.run(0);
  expect(nodes.whyStuck).toBeUndefined();
  nodes.ask(true);
  nodes.run(1);
  expect(nodes.whyStuck).toContain("here and on nodes 2, 3: start node 4, which may have it");
  for (const id of [2, 3]) nodes.lend(id, (_, done) => done(Uint8Array.of(1)));
  nodes.run(3_001);
  expect(nodes.whyStuck, "they have something by now, which is not right").toBeUndefined();
});

test("what was mended and what is missing is told once a second", () => {
  const nodes = new Nodes();
  nodes.lend(2, (_, done) => done(RIGHT));
  nodes.ask();
  nodes.ask();
  nodes.run(0);
  nodes.run(10);
  const last = "x, entry 5";
  const event = "storage.mended";
  const mended = { level: "info", event, fields: { mended: 2, missing: 0, last } };
  expect(nodes.logged).toEqual([mended]);
  for (const id of [2, 3]) nodes.lend(id, (_, done) => done(undefined));
  nodes.ask();
  nodes.run(20);
  nodes.run(1_009);
  expect(nodes.logged).toHaveLength(1);
  nodes.run(1_010);
  expect(nodes.logged).toHaveLength(2);
  nodes.run(9_000);
  const missing = { level: "warn", event, fields: { mended: 0, missing: 1, last } };
  expect(nodes.logged).toEqual([mended, missing]);
});

test("who was silent and says anything is waited for again", () => {
  const nodes = new Nodes();
  nodes.lend(2, (_, done) => done(undefined));
  nodes.ask();
  for (const nowMs of [0, 3_000]) nodes.run(nowMs);
  nodes.lend(3, (_, done) => done(undefined));
  nodes.askFrom(3);
  nodes.run(3_001);
  nodes.lend(3, (_, done) => done(RIGHT));
  const result = nodes.ask();
  nodes.run(3_002);
  expect(result.answer).toEqual(RIGHT);
});

test("who is welcomed is asked at once", () => {
  const nodes = new Nodes();
  nodes.lend(2, (_, done) => done(undefined));
  const result = nodes.ask();
  nodes.run(0);
  nodes.lend(3, (_, done) => done(RIGHT));
  nodes.run(100);
  expect(result.answer).toBe("waits");
  nodes.welcome(3);
  nodes.run(101);
  expect(result.answer).toEqual(RIGHT);
});

test("a node that comes back with what it had lost is asked at once, however long the others waited", () => {
  const nodes = new Nodes();
  for (const id of [2, 3]) nodes.lend(id, (_, done) => done("lost"));
  const result = nodes.ask(true);
  for (const nowMs of [0, 3_000, 9_000, 21_000]) nodes.run(nowMs);
  nodes.lend(3, (_, done) => done(RIGHT));
  nodes.run(22_000);
  expect(result.answer).toBe("waits");
  nodes.welcome(3);
  nodes.run(22_010);
  expect(result.answer).toEqual(RIGHT);
});

test("a question that comes when a paused process goes on has all the time that others have", () => {
  const nodes = new Nodes();
  for (const id of [2, 3]) nodes.lend(id, (_, done) => done(RIGHT));
  nodes.run(0);
  const result = nodes.ask();
  nodes.run(60_000);
  expect(result.answer).toEqual(RIGHT);
});
