/**
 * Tests how a replica fetches missing deduplication records from its peers. The records are transferred in periods,
 * each of which consists of chunks.
 */
import { groupId, monotonic, must, type NodeId, nodeId } from "@kqueuey/base";
import { type ArchivedPeriod, QueueMachine } from "@kqueuey/queue";
import { beforeEach, describe, expect, test } from "vitest";
import {
  type DedupMessage,
  decodeDedupMessage,
  encodeDedupMessage,
} from "../wire/dedup-message.ts";
import { DedupSync } from "./dedup-sync.ts";

/** Builds a period whose chunks hold one record each. */
function periodOf(
  startedAt: number,
  chunks: number,
  of: ArchivedPeriod["of"] = "calls",
): ArchivedPeriod {
  const record = (n: number): Uint8Array => {
    const bytes = new Uint8Array(14).fill(startedAt % 251);
    bytes.set([n, of === "keys" ? 1 : 0], 0);
    bytes.set([1, 9], 12); // A one-byte stored result.
    return bytes;
  };
  const endedAt = startedAt + 60_000;
  return { of, startedAt, endedAt, chunks: Array.from({ length: chunks }, (_, n) => record(n)) };
}

/** Three nodes whose messages are delivered in the order in which they were sent. */
class Nodes {
  readonly ids: readonly NodeId[] = [1, 2, 3].map(nodeId);
  readonly sent: { readonly from: NodeId; readonly to: NodeId; readonly message: DedupMessage }[] =
    [];
  /** Messages that satisfy this predicate are dropped. */
  isLost = (_to: NodeId, _message: DedupMessage): boolean => false;
  readonly #machines = new Map<NodeId, QueueMachine>();
  readonly #exchanges = new Map<NodeId, DedupSync>();

  constructor() {
    for (const from of this.ids) {
      this.restart(from);
      const deps = {
        others: () => this.ids.filter((id) => id !== from),
        sendDedup: (to: NodeId, message: DedupMessage) => this.sent.push({ from, to, message }),
      };
      this.#exchanges.set(from, new DedupSync(() => this.#machine(from), deps));
    }
  }

  /** Gives the node an empty state machine. */
  restart(id: NodeId): void {
    this.#machines.set(id, new QueueMachine({ group: groupId(0) }));
    this.#exchanges.get(id)?.restart();
  }

  seed(id: number, ...periods: readonly ArchivedPeriod[]): void {
    for (const period of periods) this.#machine(nodeId(id)).restorePeriod(period);
  }

  known(id: number): ArchivedPeriod[] {
    return [...this.#machine(nodeId(id)).archivedPeriods()];
  }

  /** Ticks node 1 at `nowMs`, delivers all resulting messages and returns a description of each. */
  run(nowMs: number): string[] {
    this.#exchange(nodeId(1)).tick(monotonic(nowMs));
    const delivered: string[] = [];
    for (let next = this.sent.shift(); next !== undefined; next = this.sent.shift()) {
      const { from, to, message } = next;
      if (delivered.length > 100) throw new Error("the exchange does not terminate");
      delivered.push(`${message.kind} to ${to}`);
      if (!this.isLost(to, message)) this.deliver(from, to, message);
    }
    return delivered;
  }

  deliver(from: NodeId, to: NodeId, message: DedupMessage): void {
    const bytes = encodeDedupMessage(message);
    this.#exchange(to).onMessage(from, bytes);
    bytes.fill(0); // Simulate the reuse of the frame's buffer.
  }

  #machine(id: NodeId): QueueMachine {
    return must(this.#machines.get(id), "a node's machine");
  }

  #exchange(id: NodeId): DedupSync {
    return must(this.#exchanges.get(id), "a node's exchange");
  }
}

describe("DedupSync", () => {
  let nodes = new Nodes();
  beforeEach(() => {
    nodes = new Nodes();
  });
  const three = nodeId(3);

  test("a replica fetches each missing period from one peer, one chunk at a time", () => {
    const [old, both, keys] = [periodOf(1_000, 2), periodOf(61_000, 1), periodOf(1_000, 3, "keys")];
    nodes.seed(1, old);
    nodes.seed(2, old, both);
    nodes.seed(3, both, keys);
    const delivered = nodes.run(0);
    expect(nodes.known(1)).toEqual([old, both, keys]);
    expect(delivered.slice(0, 2)).toEqual(["list to 2", "list to 3"]);
    expect(delivered.filter((each) => each.startsWith("want"))).toEqual([
      "want to 2",
      "want to 3",
      "want to 3",
      "want to 3",
    ]);
    expect(nodes.run(60_000)).toEqual([]);
  });

  test("a replica queries silent peers once a second", () => {
    nodes.isLost = (to) => to === three;
    expect(nodes.run(0)).toEqual(["list to 2", "list to 3", "periods to 1"]);
    expect(nodes.run(999)).toEqual([]);
    expect(nodes.run(1_000)).toEqual(["list to 3"]);
  });

  test("a replica fetches from one peer while the other is silent", () => {
    nodes.seed(2, periodOf(1_000, 1));
    nodes.isLost = (to) => to === three;
    nodes.run(0);
    expect(nodes.known(1)).toEqual([periodOf(1_000, 1)]);
  });

  test("a replica queries all peers again after its state is replaced", () => {
    nodes.seed(2, periodOf(1_000, 1));
    nodes.run(0);
    nodes.restart(nodeId(1));
    nodes.run(1_000);
    expect(nodes.known(1)).toEqual([periodOf(1_000, 1)]);
  });

  test("a period without chunks is not requested", () => {
    nodes.deliver(three, nodeId(1), {
      kind: "periods",
      periods: [{ of: "calls", startedAt: 1, endedAt: 2, chunks: 0 }],
    });
    expect(nodes.sent).toEqual([]);
  });

  test("a period is fetched completely even if most requests are lost", () => {
    nodes.seed(2, periodOf(1_000, 4));
    let count = 0;
    nodes.isLost = (_to, { kind }) => kind === "want" && ++count % 6 !== 0;
    for (let second = 0; second < 24; second++) nodes.run(second * 1_000);
    expect(nodes.known(1)).toEqual([periodOf(1_000, 4)]);
  });

  test("all fetches from an unresponsive peer are abandoned and the next peer is used", () => {
    nodes.seed(2, periodOf(1_000, 1), periodOf(61_000, 1));
    nodes.seed(3, periodOf(121_000, 1));
    nodes.isLost = (to, { kind }) => kind === "want" && to === nodeId(2);
    const delivered = Array.from({ length: 10 }, (_, second) => nodes.run(second * 1_000)).flat();
    expect(delivered.filter((each) => each === "want to 2")).toHaveLength(6);
    expect(nodes.known(1)).toEqual([periodOf(121_000, 1)]);
  });

  test("a period that the first peer does not deliver is fetched from another peer", () => {
    const period = periodOf(1_000, 2);
    for (const id of [2, 3]) nodes.seed(id, period);
    nodes.isLost = (to, { kind }) => kind === "want" && to === nodeId(2);
    for (let second = 0; second < 10; second++) nodes.run(second * 1_000);
    expect(nodes.known(1)).toEqual([period]);
  });

  test("a period that expires at the peer during the fetch is discarded and the next one is fetched", () => {
    nodes.seed(2, periodOf(1_000, 2), periodOf(61_000, 1));
    nodes.isLost = (_to, message) => {
      if (message.kind === "want" && message.chunk === 1) nodes.restart(nodeId(2));
      if (message.kind === "want" && message.chunk === 1) nodes.seed(2, periodOf(61_000, 1));
      return false;
    };
    nodes.run(0);
    expect(nodes.known(1)).toEqual([periodOf(61_000, 1)]);
    nodes.deliver(nodeId(1), three, { kind: "want", period: periodOf(1_000, 2), chunk: 0 });
    const [response] = nodes.sent;
    expect(response?.message).toMatchObject({ kind: "chunk", records: new Uint8Array(0) });
  });

  test("a period that expires at one peer is fetched from another peer", () => {
    const period = periodOf(1_000, 2);
    for (const id of [2, 3]) nodes.seed(id, period);
    nodes.isLost = (to, { kind }) => {
      if (kind === "want" && to === nodeId(2)) nodes.restart(to);
      return false;
    };
    for (let second = 0; second < 3; second++) nodes.run(second * 1_000);
    expect(nodes.known(1)).toEqual([period]);
  });

  test("a chunk is ignored unless it is the requested one from the requested peer", () => {
    const period = periodOf(1_000, 2);
    nodes.seed(2, period);
    nodes.isLost = (_to, { kind }) => kind === "want";
    nodes.run(0);
    const records = new Uint8Array(14).fill(1);
    const chunk = { kind: "chunk", period, chunk: 0, records } as const;
    const one = nodeId(1);
    nodes.deliver(three, one, chunk);
    nodes.deliver(nodeId(2), one, { ...chunk, chunk: 1 });
    nodes.deliver(nodeId(2), one, { ...chunk, period: { of: "keys", startedAt: 1_000 } });
    expect(nodes.sent).toEqual([]);
    nodes.isLost = () => false;
    nodes.run(1_000);
    expect(nodes.known(1)).toEqual([period]);
  });

  test("a malformed message is ignored", () => {
    expect(decodeDedupMessage(Uint8Array.of(99))).toBeUndefined();
    const exchange = new DedupSync(() => new QueueMachine({ group: groupId(0) }), {
      others: () => [three],
      sendDedup: () => expect.unreachable("no response is expected"),
    });
    exchange.onMessage(three, Uint8Array.of(99));
  });
});
