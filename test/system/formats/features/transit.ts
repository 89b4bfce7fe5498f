/** Defines the messages of the fixtures that are in transit to a Raft group that has no quorum. */
import assert from "node:assert/strict";
import type { ClusterClient, Message } from "@kqueuey/client";
import { drain, takeOne, textsOf } from "./feature.ts";

/** The queue for which the messages are in transit. */
export const TARGET_QUEUE = "target";
/** The topics are spread over the groups, so some messages wait for their topic, and others wait in it as copies. */
const TOPICS = ["a", "b", "c", "d", "e"];

/** Creates the target queue and subscribes it to the topics. */
export async function createTarget(client: ClusterClient): Promise<void> {
  await client.createQueue(TARGET_QUEUE);
  for (const topic of TOPICS) await client.topic(topic).subscribe(TARGET_QUEUE);
}

/** Sends a parent to the target, and receives its only child. The parent arrives once that child has been reported. */
export async function takeChild(
  client: ClusterClient,
  source: string,
  body: string,
): Promise<Message> {
  await client.fanOut({
    parent: { queue: TARGET_QUEUE, body, key: body },
    children: [{ queue: source, body: "child" }],
  });
  return await takeOne(client.queue(source));
}

/** Sends follow-up messages to the target, directly and through each topic. Returns the bodies to expect. */
export async function sendFollowUps(
  client: ClusterClient,
  source: string,
  body: string,
): Promise<string[]> {
  const queue = client.queue(source);
  await queue.send("job");
  const publish = TOPICS.map((topic) => ({ topic, message: `${body} through ${topic}` }));
  const unique = { body: `unique ${body}`, slot: body, replace: false } as const;
  const direct = [{ body, key: body }, unique, { ...unique, body: "duplicate" }];
  const send = direct.map((message) => ({ queue: TARGET_QUEUE, message }));
  await queue.complete(await takeOne(queue), { send, publish });
  return [body, unique.body, ...publish.map(({ message }) => message)];
}

/** Throws unless each of the messages arrives exactly once. */
export async function checkArrivals(
  client: ClusterClient,
  bodies: readonly string[],
): Promise<void> {
  const received = await drain(client.queue(TARGET_QUEUE), bodies.length);
  assert.deepEqual(textsOf(received).toSorted(), bodies.toSorted());
}
