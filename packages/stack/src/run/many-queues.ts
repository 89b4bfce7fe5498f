/**
 * An application that uses more queues, topics and message groups than lowered caps let any cache hold. It runs on a
 * healthy cluster, so it knows the correct result of each call.
 */
import { isDeepStrictEqual } from "node:util";
import type { ClusterClient } from "@kqueuey/client";
import type { Findings } from "../checks/findings.ts";
import { reportsPartialSearch } from "../cluster/low-caps.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";

/** As message groups, these names cover all three partitions of the FIFO queue. */
const NAMES = ["shop-a", "shop-b", "shop-c", "shop-d", "shop-e"];
const DEAD = "many-dead";
const FIFO = "many.fifo";
/** The dead letters of all queues together need more than one index page. */
const ROUNDS = 4;
const ALL = { maxMessages: 100, waitMs: 100, visibilityTimeoutMs: 600_000 };

type Expect = (what: string, actual: unknown, expected: unknown) => void;

/** Runs the application, and reports each wrong result. */
export async function useManyQueues(stack: StackCluster, findings: Findings): Promise<void> {
  const expect: Expect = (what, actual, expected) => {
    if (isDeepStrictEqual(actual, expected)) return;
    const text = `${what}: ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`;
    findings.report("full-caches", text);
  };
  const app = stack.spawn("many-queues");
  const client = app.client();
  await client.createQueue(DEAD);
  const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;
  await client.createQueue(FIFO, { attributes: { fifo, partitions: 3 } });
  for (const name of NAMES) {
    const deadLetter = { queue: DEAD, maximumReceives: 1 };
    await client.createQueue(name, { attributes: { deadLetter } });
    await client.createQueue(`${name}.fifo`);
    await client.createTopic(name);
  }
  await findDeadLetters(client, expect);
  for (const name of NAMES) await client.setQueueAttributes(name, { partitions: 2 });
  await sendInOrder(client, expect);
  await sendDuplicates(client, expect);
  await closeWithPendingCalls(client, expect);
}

async function findDeadLetters(client: ClusterClient, expect: Expect): Promise<void> {
  const letters: { readonly name: string; readonly id: string }[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    for (const name of NAMES) {
      const queue = client.queue(name);
      letters.push({ name, id: (await queue.send("failing")).messageId });
      await queue.release(await queue.receive({ ...ALL, visibilityTimeoutMs: 60_000 + round }));
      await queue.receive({ waitMs: 0 });
    }
  }
  const redrive = (name: string, id: string) => client.queue(name).redrive(id).catch(String);
  // The last dead letter is beyond the first slice of a search, after which only `result` may give up.
  for (const { name, id } of letters.slice(-1)) {
    const { status, lastError } = await client.queue(DEAD).result(id);
    if (!reportsPartialSearch(lastError)) expect("the status of a dead letter", status, "waiting");
    expect("the last redrive", await redrive(name, id), "redriven");
  }
  for (const { name, id } of letters.slice(0, NAMES.length).reverse())
    expect(`a redrive to ${name}`, await redrive(name, id), "redriven");
}

/** Each send gets its handle anew, and each completion has other targets than the previous one. */
async function sendInOrder(client: ClusterClient, expect: Expect): Promise<void> {
  const bodies = ["1", "2", "3"];
  const send = (groupId: string, body: string) =>
    client.queue(FIFO).send({ body, groupId, key: groupId + body });
  const first = client.queue(FIFO);
  expect("two handles of a queue are the same", first === client.queue(FIFO), true);
  for (const name of NAMES) await send(name, "0");
  await Promise.all(bodies.flatMap((body) => NAMES.map((name) => send(name, body))));
  const received = new Map<string | undefined, string>();
  for (let some = await first.receive(ALL); some.length > 0; some = await first.receive(ALL)) {
    for (const message of some) {
      const { groupId = "", text } = message;
      received.set(groupId, (received.get(groupId) ?? "") + text);
      if (text === "0")
        await first.complete(message, { send: [{ queue: groupId, message: text }] });
      else await message.ack();
    }
  }
  for (const name of NAMES) expect(`the order of group ${name}`, received.get(name), "0123");
}

async function sendDuplicates(client: ClusterClient, expect: Expect): Promise<void> {
  const message = { body: "once", groupId: "group", key: "key" };
  for (const isRepeat of [false, true]) {
    const sent = await Promise.all(NAMES.map((name) => client.queue(`${name}.fifo`).send(message)));
    for (const { duplicate } of sent) expect("a send is a duplicate", duplicate === true, isRepeat);
  }
}

async function closeWithPendingCalls(client: ClusterClient, expect: Expect): Promise<void> {
  const messages = await Promise.all(NAMES.map((name) => client.queue(name).receive(ALL)));
  for (const name of NAMES) await client.topic(name).publish("first");
  // The handles that the client got first are idle, so that close() has no other reason to wait.
  const calls = NAMES.slice(-1).flatMap((name) => [
    client.queue(name).send("last"),
    client.topic(name).publish("last"),
    ...(messages.at(-1) ?? []).map((message) => message.ack()),
  ]);
  const outcomes = Promise.allSettled(calls);
  await client.close();
  for (const { status } of await outcomes) expect("a call before close()", status, "fulfilled");
}
