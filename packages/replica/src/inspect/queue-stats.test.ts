/** Tests the filtering, sorting and pagination of queue statistics. */
import { type QueueStats, queueId } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import type { InspectQuery, InspectResult, QueueStatsSortKey } from "../api/inspect-query.ts";
import { listQueueStats, type QueueStatsSources } from "./queue-stats.ts";

type Query = Extract<InspectQuery, { kind: "stats" }>;
type Result = Extract<InspectResult, { kind: "stats" }>;

const ALL: Query = {
  kind: "stats",
  search: "",
  names: [],
  sort: "name",
  descending: false,
  offset: 0,
  limit: 100,
};

/** Fake queues whose statistics are distinct multiples of their ids. */
class Queues implements QueueStatsSources {
  readonly all: readonly QueueStats[];
  /** The number of rate calculations. */
  rateCalculations = 0;

  constructor(...names: readonly string[]) {
    this.all = names.map((name, at) => {
      const [id, counts] = [at + 1, { taken: 0, granted: 0, removed: 0 }];
      const deadLetterQueue = at === 0 ? queueId(9) : 0;
      const messages = { available: 10 * id, inFlight: 100 * id, delayed: 1_000 * id };
      return { id: queueId(id), name, deadLetterQueue, ...messages, ...counts };
    });
  }

  ratesOf = (queues: readonly QueueStats[]): ReturnType<QueueStatsSources["ratesOf"]> => {
    this.rateCalculations += 1;
    const ids = queues.reduce((sum, { id }) => sum + id, 0);
    return { sent: 2 * ids, received: 3 * ids, deleted: 4 * ids };
  };

  /** The last queue is empty. */
  oldestSecond = (queue: number): number | undefined =>
    queue === this.all.length ? undefined : 50 - queue;

  waiting = (queue: number): number => 5 * queue;

  recentFailures = (): undefined => undefined;

  list(query: Partial<Query>): Result {
    const step = listQueueStats(this, { ...ALL, ...query }).next();
    if (step.done !== true) throw new Error("a few queues must fit into one slice");
    return step.value;
  }

  names(query: Partial<Query>): readonly string[] {
    return this.list(query).queues.map(({ name }) => name);
  }
}

describe("listQueueStats", () => {
  test("the result has each queue's counts and rates, and the totals of all queues", () => {
    const { queues, total, found, queueCount } = new Queues("a", "b").list({});
    const one = { id: 1, name: "a", deadLetterQueue: 9, available: 10, inFlight: 100 };
    const rates = { sent: 2, received: 3, deleted: 4 };
    expect(queues[0]).toEqual({ ...one, delayed: 1_000, waiting: 5, oldestSecond: 49, ...rates });
    expect(queues[1]).toMatchObject({ deadLetterQueue: 0, oldestSecond: undefined });
    expect(total).toEqual({
      available: 30,
      inFlight: 300,
      delayed: 3_000,
      waiting: 15,
      oldestSecond: 49,
      sent: 6,
      received: 9,
      deleted: 12,
    });
    expect([found, queueCount]).toEqual([2, 2]);
    expect(new Queues("a", "b", "c").list({}).total.oldestSecond).toBe(48);
    expect(new Queues("a").list({}).total.oldestSecond).toBeUndefined();
  });

  test("queues are filtered by a case-insensitive substring or by exact names", () => {
    const queues = new Queues("Orders", "reorder", "mails");
    expect(queues.names({ search: "oRDER" })).toEqual(["Orders", "reorder"]);
    expect(queues.names({ names: ["mails", "order"] })).toEqual(["mails"]);
    expect(queues.names({ search: "order", names: ["mails", "reorder"] })).toEqual(["reorder"]);
    expect(queues.list({ search: "mail", limit: 0 })).toMatchObject({ found: 1, queueCount: 3 });
  });

  test.each<QueueStatsSortKey>([
    "available",
    "in_flight",
    "delayed",
    "sent",
    "received",
    "deleted",
  ])("queues are sorted by %s in either direction", (sort) => {
    const queues = new Queues("b", "c", "a");
    expect(queues.names({ sort })).toEqual(["b", "c", "a"]);
    expect(queues.names({ sort, descending: true })).toEqual(["a", "c", "b"]);
  });

  test("queues are sorted by name, or by age with the oldest message last", () => {
    const queues = new Queues("c", "a", "b");
    expect(queues.names({})).toEqual(["a", "b", "c"]);
    expect(queues.names({ descending: true })).toEqual(["c", "b", "a"]);
    expect(queues.names({ sort: "oldest" })).toEqual(["b", "c", "a"]);
    expect(queues.names({ sort: "oldest", descending: true })).toEqual(["a", "c", "b"]);
  });

  test("ties are sorted by ascending name in either direction", () => {
    const queues = new Queues("b", "c", "a");
    queues.ratesOf = () => ({ sent: 1, received: 1, deleted: 1 });
    expect(queues.names({ sort: "sent" })).toEqual(["a", "b", "c"]);
    expect(queues.names({ sort: "sent", descending: true })).toEqual(["a", "b", "c"]);
  });

  test("the result is paginated by offset and limit", () => {
    const queues = new Queues("a", "b", "c", "d", "e");
    const pages = [0, 2, 4, 6].map((offset) => queues.names({ offset, limit: 2 }));
    expect(pages).toEqual([["a", "b"], ["c", "d"], ["e"], []]);
  });

  test("sorting by rate calculates each queue's rates only once", () => {
    const queues = new Queues(...Array.from({ length: 100 }, (_, at) => `q${(at * 37) % 100}`));
    queues.list({ sort: "sent", limit: 1 });
    // For the sort, the page and the total.
    expect(queues.rateCalculations).toBe(100 + 1 + 1);
  });
});
