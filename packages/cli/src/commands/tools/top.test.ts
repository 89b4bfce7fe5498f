import type { ClusterStatus, QueueFiguresPage } from "@kqueuey/client";
import { describe, expect, it } from "vitest";
import { renderTop } from "../../render/top.ts";
import { setUp } from "../../testing/command-line.ts";
import { describedQueue, NO_FIGURES } from "../../testing/fake-client.ts";

const STATUS: ClusterStatus = { clusterId: "dev", leader: 1, term: 1, nodes: [], pausedQueues: [] };

function pageOf(...queues: Partial<QueueFiguresPage["queues"][number]>[]): QueueFiguresPage {
  const named = { ...NO_FIGURES, name: "q", isPaused: false, deadLetterQueue: undefined };
  return {
    queues: queues.map((queue) => ({ ...named, ...queue })),
    found: queues.length,
    total: NO_FIGURES,
    queueCount: queues.length,
  };
}

describe("top", () => {
  it("tells once how things are where nobody presses keys", async () => {
    const t = setUp();
    const orders = { available: 1_200, inFlight: 7, delayed: 3, oldestMs: 61_000 };
    const rates = { sentPerSecond: 0.5, receivedPerSecond: 20, deletedPerSecond: 19 };
    t.cluster.figures = {
      ...pageOf({ name: "orders", ...orders, ...rates }),
      total: { ...orders, ...rates, receivesWaiting: 4 },
    };
    const { out } = await t.run("top", "--sort", "in-flight");
    expect(out).toMatch(/^orders +1,200 +7 +3 +1m 1s +0\.5 +20$/m);
    expect(out).toContain(
      "1 queue: 1,200 messages available, 7 in flight, 3 delayed, the oldest 1m 1s old\n" +
        "a second: 0.5 sent, 20 received, 19 deleted; 4 receives wait\n",
    );
    expect(t.cluster.calls).toContainEqual([
      "listQueueFigures",
      { sort: "in_flight", search: "", descending: true, limit: 1_000 },
    ]);
  });

  it("fits into the terminal, however many queues there are", () => {
    const stats = pageOf(...Array.from({ length: 50 }, (_, i) => ({ name: `q${i}` })));
    const text = renderTop({ status: STATUS, stats, sort: "name" }, { rows: 20, columns: 40 });
    const lines = text.split("\n");
    expect(lines.length).toBeLessThanOrEqual(20);
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(40);
  });

  it("shows another order at once, though its key is pressed while the cluster answers", async () => {
    const orders: unknown[] = [];
    let press: (key: string) => void = () => undefined;
    const t = setUp({
      keys: (pressed) => {
        press = pressed;
        return () => undefined;
      },
      screen: () => ({ rows: 20, columns: 80 }),
    });
    t.cluster.call = (name, options) => {
      if (name === "listQueueFigures") press(orders.push(options) === 1 ? "n" : "q");
    };
    await t.run("top", "--interval", "1h");
    expect(orders).toMatchObject([{ sort: "available" }, { sort: "name" }]);
  });

  it("takes every key, though a terminal hands over several at once", async () => {
    let press: (keys: string) => void = () => undefined;
    const t = setUp({
      keys: (pressed) => {
        press = pressed;
        return () => undefined;
      },
      screen: () => ({ rows: 20, columns: 80 }),
    });
    let looks = 0;
    t.cluster.call = (name) => {
      if (name !== "listQueueFigures") return;
      looks += 1;
      press(looks === 1 ? "\u001b[An" : "s\u0003");
    };
    expect(await t.run("top", "--interval", "1h")).toMatchObject({ code: 0 });
    expect(looks).toBe(2);
  });

  it("takes no interval that no timer can wait: it would look without a pause", async () => {
    expect(await setUp().run("top", "--interval", "24d")).toMatchObject({ code: 0 });
    expect(await setUp().run("top", "--interval", "25d")).toMatchObject({
      code: 2,
      err: expect.stringContaining("--interval 25d: it must be 24d at most"),
    });
  });

  it("keeps the last picture while nobody answers, and says since when", () => {
    const stale = { forMs: 4_000, why: "no leader answered within 5 s" };
    const view = { status: STATUS, figures: pageOf({}), sort: "name", stale } as const;
    expect(renderTop(view, undefined)).toContain("no news for 4s: no leader answered within 5 s");
  });
});

describe("dlq list", () => {
  it("names queues that have dead letters, and how many", async () => {
    const t = setUp();
    t.cluster.figures = pageOf(
      { name: "orders", deadLetterQueue: "failed" },
      { name: "failed", available: 2, delayed: 1, oldestMs: 61_000 },
    );
    expect((await t.run("dlq", "list")).out).toBe(
      "QUEUE   DEAD LETTERS IN  MESSAGES  OLDEST\norders  failed                  3   1m 1s\n",
    );
  });
});

describe("dlq redrive", () => {
  it("moves dead letters to another queue, and never a queue's live messages", async () => {
    const t = setUp();
    const deadLetter = { queue: "failed", maximumReceives: 3 };
    const { attributes } = describedQueue("orders");
    const orders = describedQueue("orders", { attributes: { ...attributes, deadLetter } });
    t.cluster.queues.set("orders", orders);
    for (const name of ["failed", "mails"]) t.cluster.queues.set(name, describedQueue(name));
    t.cluster.figures = pageOf(
      { name: "orders", deadLetterQueue: "failed" },
      { name: "failed" },
      { name: "mails" },
    );
    for (const name of ["orders", "failed"]) {
      expect(await t.run("dlq", "redrive", name, "--to", "late")).toMatchObject({ code: 0 });
    }
    expect(await t.run("dlq", "redrive", "mails", "--to", "late")).toMatchObject({
      code: 2,
      err: expect.stringContaining("`kqueuey queue redrive mails --to late`"),
    });
    expect(t.cluster.calls.filter(([name]) => name === "startMoveTask")).toEqual([
      ["startMoveTask", "failed", "late", undefined],
      ["startMoveTask", "failed", "late", undefined],
    ]);
  });
});
