/** Tests the commands of keyed batches, and the retries that take another way than their first attempt. */
import { COMMAND, LEVEL_MIN } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { describe, expect, test, vi } from "vitest";
import { migrate } from "../../../test/old-data.ts";
import { bodiesOf, context, intercept, message, numbered } from "../../../test/partition-bench.ts";
import { PublishBench } from "../../../test/publish-bench.ts";
import { refuseKeyedBatches } from "../../../test/separate-parts.ts";
import { raiseLevel } from "../../members/feature-level.ts";
import type { NewMessage } from "../broker.ts";
import { RequestIds } from "../calls/request-ids.ts";

const keyed = (key: string, body = key) => message(body, { deduplicationId: key });
const MIXED = [message("a"), keyed("b"), message("c"), keyed("d"), message("e")];
/** Keeps sealed partitions across a restart of the cluster. */
const LONG_WINDOWS = { retryMs: 300_000, keyMs: 600_000 };

/** Creates the queue "q", and a topic of the same name to which it subscribes. */
async function open(partitions = 1): Promise<PublishBench> {
  const bench = new PublishBench({ nodes: 1 });
  await bench.create("q", { partitions });
  await bench.createTopic("q", { partitions });
  await bench.subscribe("q", "q");
  return bench;
}

/** Makes a call while the leaders refuse keyed batches, so that each part is a command of its own. */
function separately<T>({ cluster }: PublishBench, call: () => Promise<T>): Promise<T> {
  const restore = refuseKeyedBatches(cluster.node);
  return call().finally(restore);
}

/** Makes a call whose request id does not depend on its messages. */
function asAttempt<T>(call: () => Promise<T>): Promise<T> {
  const id = { kind: "hash", hash: new Uint8Array(16).fill(7) } as const;
  const sameCall = vi.spyOn(RequestIds.prototype, "make").mockReturnValue(id);
  return call().finally(() => sameCall.mockRestore());
}

/** Restarts the cluster without its pinned level, and raises the feature level. */
async function upgrade(bench: PublishBench): Promise<void> {
  migrate(bench.cluster);
  const { engine } = bench.cluster.node;
  await bench.finish(raiseLevel(engine));
  expect(engine.replica(METADATA_GROUP)?.machine.level).toBeGreaterThan(LEVEL_MIN);
}

/** Returns the messages that release 1.0.0 sends with the request id of the call. */
function withoutKeys(messages: readonly NewMessage[]): NewMessage[] {
  return messages.filter(({ deduplicationId }) => deduplicationId === undefined);
}

describe.for(["send", "publish"] as const)("a %s with keys", (verb) => {
  test.for([1, 3])(
    "is one command for each of %i partitions, and finds archived keys",
    async (partitions) => {
      const bench = await open(partitions);
      const batch = numbered("k", 20).map((key) => keyed(key));
      const earlier = await separately(bench, () => bench[verb]("q", batch.slice(5, 15)));
      for (const body of ["x", "y", "z"]) {
        bench.cluster.jump(61_000);
        await bench[verb]("q", [message(body)]);
      }
      const kinds: unknown[] = [];
      const observer = intercept(bench.cluster.node, (_, request) => {
        if (request.kind === "command" && request.caller !== undefined)
          kinds.push(request.command[0]);
        return undefined;
      });
      const results = await bench[verb]("q", [...batch, ...MIXED], "call");
      observer.end();
      expect(kinds).toEqual(Array.from({ length: partitions }, () => COMMAND[`${verb}Keyed`]));
      expect(results.filter(({ duplicate }) => duplicate)).toMatchObject(earlier);
      expect(
        await separately(bench, () => bench[verb]("q", [...batch, ...MIXED], "call")),
      ).toMatchObject(results.map(({ messageId }) => ({ messageId })));
      expect(await bench.drain("q")).toHaveLength(28);
    },
  );

  test("fails without a duplicate if release 1.0.0 has stored its runs as one command", async () => {
    const bench = await open();
    await asAttempt(() => bench[verb]("q", withoutKeys(MIXED), "call"));
    const retry = asAttempt(() => bench[verb]("q", MIXED, "call"));
    await expect(retry).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
    expect(bodiesOf(await bench.drain("q")).join("")).toMatch(/^aceb?d?$/);
  });
});

test("a message that a full queue has refused is not overtaken in its slot", async () => {
  const bench = new PublishBench({ nodes: 1 });
  await bench.create("q", { jobs: { maxMessages: 1 } });
  const job = { slot: "s" };
  const batch = [
    message("old", { job }),
    message("other"),
    { job, ...keyed("new") },
    keyed("fits"),
  ];
  const results = await bench.run((broker) => broker.send(context("call"), "q", batch));
  expect(results.map(({ ok }) => ok)).toEqual([false, false, false, true]);
});

describe.for(["slots", "limited groups"])("a mixed batch whose %s span partitions", (kind) => {
  const routed = (name: string) =>
    message(name, kind === "slots" ? { job: { slot: name } } : { groupId: name });
  // Of four partitions, this name selects another one than "a".
  const last = kind === "slots" ? "c" : "d";
  const batch = [routed("a"), keyed("b"), routed(last)];

  test("is stored once if the feature level rises between its attempts", async () => {
    const bench = new PublishBench({ nodes: 1, pinnedLevel: LEVEL_MIN });
    const limits = kind !== "slots" && { jobs: { groupLimit: { inFlight: 5 } } };
    await bench.create("q", { partitions: 4, ...limits });
    const first = await bench.send("q", batch, "call");
    await upgrade(bench);
    expect(await bench.send("q", batch, "call")).toEqual(first);
    expect(bodiesOf(await bench.drain("q")).toSorted()).toEqual(["a", "b", last]);
  });
});

test.for(["before", "after"])(
  "during a repartitioning, a retry finds an attempt from %s the upgrade",
  async (when) => {
    const bench = new PublishBench({
      nodes: 1,
      pinnedLevel: LEVEL_MIN,
      drainWindows: LONG_WINDOWS,
    });
    const inSlot = (slot: string) => message(slot, { job: { slot } });
    await bench.create("q", { partitions: 4 });
    // A sealed partition keeps the occupied slot "a", whereas "c" moves to the new partition.
    await bench.send("q", [inSlot("a")]);
    await bench.set("q", { partitions: 1 });
    bench.cluster.advanceUntil("the old partitions are sealed", () =>
      bench
        .stagesOf("q")
        .slice(0, 4)
        .every((stage) => stage.includes("sealed")),
    );
    const batch = [inSlot("a"), keyed("b"), inSlot("c")];
    if (when === "after") await upgrade(bench);
    const first = await asAttempt(() => bench.send("q", batch, "call"));
    if (when === "before") await upgrade(bench);
    const retry = await asAttempt(() => bench.send("q", batch, "call"));
    expect(retry).toEqual(first);
    expect(bodiesOf(await bench.drain("q")).toSorted()).toEqual(["a", "b", "c"]);
  },
);
