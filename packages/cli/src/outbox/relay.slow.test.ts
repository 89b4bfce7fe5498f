/** Tests the decisions of the relay that need no database. test/system/outbox runs it against PostgreSQL. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { attemptBatch } from "./batch-attempt.ts";
import type { Batch, Settlement } from "./batch-store.ts";
import type { OutboxRow } from "./outbox-row.ts";
import { Relay, type RelayDeps } from "./relay.ts";

function rowOf(id: string, key: string | null = null): OutboxRow {
  return {
    id,
    key,
    bytes: 1,
    is_convertible: true,
    body: id,
    binary_body: null,
    attributes: null,
    group_id: null,
    delay_ms: null,
    priority: null,
    slot: null,
    max_delay_ms: null,
    ttl_ms: null,
    keep_result_ms: null,
    trace_header: null,
  };
}

async function setUpBatch() {
  const cli = setUp();
  const client = await cli.client("q");
  const createdAtMs = (await cli.cluster()).now().getTime();
  const batch: Batch = {
    target: "queue q",
    lease: "lease",
    key: "key",
    createdAtMs,
    ageMs: 0,
    isNew: true,
    releasedIds: [],
    error: null,
  };
  return { client, batch };
}

test("if a frozen relay has stored a batch before it shrank, the released rows are marked too", async () => {
  const { client, batch } = await setUpBatch();
  await attemptBatch(client, batch, [rowOf("1"), rowOf("2")]);
  const { failed } = await attemptBatch(client, { ...batch, releasedIds: ["2"] }, [rowOf("1")]);
  const error = expect.stringMatching(/^OUTCOME_UNKNOWN/);
  expect(failed).toEqual([
    { id: "1", error },
    { id: "2", error },
  ]);
  expect(await client.describeQueue("q")).toMatchObject({ available: 2 });
});

test("a batch that shrinks for a full queue keeps a row that uses the batch key", async () => {
  const { client, batch } = await setUpBatch();
  await client.ensureQueue("q", { attributes: { maxMessages: 1 } });
  const rows = [rowOf("1", "a"), rowOf("2", "b"), rowOf("3", "c"), rowOf("4"), rowOf("5")];
  expect(await attemptBatch(client, batch, rows)).toEqual({
    stored: ["1"],
    failed: [],
    remaining: ["2", "4"],
  });
});

test("a batch that shrinks for a full queue keeps the order of a slot's rows", async () => {
  const { client, batch } = await setUpBatch();
  await client.ensureQueue("q", { attributes: { maxMessages: 1 } });
  await client.queue("q").send("filler");
  const inSlot = [rowOf("1", "a"), rowOf("2")].map((row) => ({ ...row, slot: "s" }));
  const remaining = ["1", "2"];
  expect(await attemptBatch(client, batch, [rowOf("0", "b"), ...inSlot])).toMatchObject({
    remaining,
  });
  expect(await attemptBatch(client, batch, inSlot)).toMatchObject({
    remaining,
    retry: { delayMs: 250 },
  });
});

test("a hundred unavailable queues hold up no other, and their batches stay in doubt", async () => {
  const { client, batch } = await setUpBatch();
  const stop = new AbortController();
  const down = Array.from({ length: 100 }, (_, at) => `down${at}`);
  const unanswered = new Promise<never>((_, reject) => {
    stop.signal.addEventListener("abort", () =>
      reject(new KQueueyError("UNAVAILABLE", "no leader")),
    );
  });
  for (const name of down) vi.spyOn(client.queue(name), "sendBatch").mockReturnValue(unanswered);
  const settlements: Settlement[] = [];
  const store: RelayDeps["store"] = {
    poll: async () =>
      [...down, "q"].map((name) => ({
        target: `queue ${name}`,
        nextId: "1",
        isAvailable: true,
        error: name === "q" ? null : "UNAVAILABLE: no leader",
      })),
    isWaitingForStandby: async () => false,
    claim: async (target) => ({ ...batch, target }),
    read: async () => [rowOf("1")],
    renew: async () => undefined,
    settle: async (_, settlement) => {
      settlements.push(settlement);
      stop.abort();
      return true;
    },
  };
  await new Relay({ store, client, signal: stop.signal, nowMs: () => 0, log: () => undefined }).run(
    60_000,
  );
  const inDoubt = Array.from({ length: 16 }, () => ({ remaining: ["1"], isInDoubt: true }));
  expect(settlements).toMatchObject([{ stored: ["1"] }, ...inDoubt]);
});

test.each([
  ["schema", "--table", 'a"b'],
  ["schema", "--table", "x".repeat(51)],
  ["status", "--database", "mysql://shop:secret@db/shop"],
  ["relay", "--metrics-listen", "9464"],
  ["relay", "--poll-interval", "0"],
])("outbox %s %s %s is a usage error", async (command, flag, value) => {
  const { code, out, err } = await setUp().run("outbox", command, flag, value);
  expect({ code, out }).toEqual({ code: 2, out: "" });
  expect(err).toContain(flag);
  expect(err).not.toContain("secret");
});
