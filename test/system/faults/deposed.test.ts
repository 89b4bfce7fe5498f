/** Tests that a leader that has been deposed without knowing it serves no stale reads and grants no message twice. */
import { afterAll, describe, expect, onTestFailed, test } from "vitest";
import { until } from "../harness/condition.ts";
import { CallFailure, call, listAt, numberAt, textAt } from "../harness/rpc.ts";
import { Arena } from "../nemesis/arena.ts";
import { around } from "../nemesis/partitions.ts";

interface Scene {
  readonly arena: Arena;
  readonly queue: string;
  readonly old: number;
  readonly others: readonly number[];
}

/** Both tests share one cluster, and each leaves it healthy. */
let made: Arena | undefined;
afterAll(() => made?.close());

/** Sends ten messages to a new queue, and returns the cluster with its current leader. */
async function withTenMessages(queue: string): Promise<Scene> {
  const isNew = made === undefined;
  made ??= await Arena.create({ flags: ["--request-timeout-ms", "3000"] });
  const arena = made;
  onTestFailed(() => console.log(arena.cluster.logs()));
  await (isNew ? arena.begin() : arena.whole());
  const old = await arena.findLeader();
  const url = arena.cluster.url(old);
  await call(url, "QueueService/CreateQueue", { queue });
  const messages = Array.from({ length: 10 }, (_, index) => ({ text: `m${index}` }));
  await call(url, "QueueService/Send", { queue, messages });
  return { arena, queue, old, others: arena.ids.filter((id) => id !== old) };
}

/** Through the new leader, receives and tombstones the ten messages and sends one that the old leader has not seen. */
async function finishElsewhere({ arena, queue, others }: Scene): Promise<void> {
  const url = arena.cluster.url(await arena.cluster.leader({ ids: others }));
  const taken = await until(
    async () => {
      const answer = await call(url, "QueueService/Receive", { queue, maxMessages: 10 });
      return listAt(answer, "messages");
    },
    { what: "the ten messages from another leader" },
  );
  expect(taken).toHaveLength(10);
  const receiptHandles = taken.map((message) => textAt(message, "receiptHandle"));
  await call(url, "QueueService/Tombstone", { queue, receiptHandles });
  await call(url, "QueueService/Send", { queue, messages: [{ text: "later" }] });
}

/** Calls the old leader. Each call must return current data or fail, and never use the old leader's stale state. */
function askOld({ arena, queue, old }: Scene): Promise<PromiseSettledResult<unknown>[]> {
  const url = arena.cluster.url(old);
  const ask = (method: string, fields: Readonly<Record<string, unknown>>): Promise<unknown> =>
    call(url, `QueueService/${method}`, { queue, ...fields }, { timeoutMs: 30_000 });
  return Promise.allSettled([
    ask("DescribeQueue", {}),
    ask("Receive", { maxMessages: 10 }),
    ask("DescribeQueue", {}),
  ]);
}

function expectNothingStale(answers: readonly PromiseSettledResult<unknown>[]): void {
  const [first, received, second] = answers;
  for (const described of [first, second]) {
    if (described?.status !== "fulfilled") continue;
    const { value } = described;
    // The stale state has ten messages. The one sent later may be in flight because of the concurrent receive.
    expect(numberAt(value, "available") + numberAt(value, "inFlight")).toBe(1);
  }
  if (received?.status === "fulfilled") {
    const texts = listAt(received.value, "messages").map((message) => textAt(message, "text"));
    expect(texts.filter((text) => text !== "later")).toEqual([]);
  }
  for (const answer of answers) {
    if (answer.status === "rejected") expect(answer.reason).toBeInstanceOf(CallFailure);
  }
}

describe("a client of a leader that is deposed and does not know it", () => {
  test("paused and woken up: nothing stale is read, nothing is granted twice", async () => {
    const scene = await withTenMessages("paused");
    const { arena, old } = scene;
    arena.cluster.pause(old);
    // The requests are already in the node's socket when it resumes, so it reads them before any message from a peer.
    const answers = askOld(scene);
    await finishElsewhere(scene);
    arena.cluster.resume(old);
    expectNothingStale(await answers);
    await arena.whole();
    expect(arena.unexpectedEnds()).toEqual([]);
  });

  test("cut off from the others, and still reached by clients: the same", async () => {
    const scene = await withTenMessages("cut-off");
    const { arena, old } = scene;
    for (const direction of around(old, arena.ids)) {
      await arena.links.setLink(direction, { cut: true });
    }
    const early = askOld(scene);
    await finishElsewhere(scene);
    const late = await askOld(scene);
    // A receive with nothing to grant returns empty at once, which makes no claim about the queue. Only the reads must
    // fail.
    expect([late[0]?.status, late[2]?.status]).toEqual(["rejected", "rejected"]);
    expectNothingStale(late);
    expectNothingStale(await early);
    await arena.links.heal();
    await arena.whole();
    expectNothingStale(await askOld(scene));
    expect(arena.unexpectedEnds()).toEqual([]);
  });
});
