/**
 * An operator who keeps setting up a topic, a full subscriber and its dead-letter queue, and removes them in the wrong
 * order. Two clients take turns, so that a call can reach a node that has not seen the previous one yet.
 */
import { type ClusterClient, KQueueyError } from "@kqueuey/client";
import type { Findings } from "../checks/findings.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";
import { TRANSIENT } from "../workload/workload-context.ts";

const BODIES = ["a", "b", "c"];
/** The courier has several turns in this time, in which it could give up the backlog of a deleted topic. */
const LINGER_MS = 500;
const POLL_MS = 200;
const POLLS_MAX = 300;

/** Repeats the teardown until `isRunning` returns false. A failed call may still take effect, so it ends the series. */
export async function runTeardowns(
  stack: StackCluster,
  findings: Findings,
  isRunning: () => boolean,
): Promise<void> {
  const clients = [stack.spawn("builder").client(), stack.spawn("remover").client()] as const;
  try {
    for (let round = 0; isRunning(); round++)
      await tearDown(stack, findings, clients, `teardown-${round}`);
  } catch (error) {
    if (!KQueueyError.is(error)) throw error;
    const text = `a call of a teardown failed with ${error.code}: ${error.message}`;
    stack.log(text);
    if (!TRANSIENT.test(error.code)) findings.report("valid-calls", text);
  }
  for (const client of clients) await client.close();
}

async function tearDown(
  stack: StackCluster,
  findings: Findings,
  [builder, remover]: readonly [ClusterClient, ClusterClient],
  name: string,
): Promise<void> {
  const isRefused = (call: Promise<void>, code: string): Promise<boolean> =>
    call.then(
      () => false,
      (error: unknown) => {
        if (KQueueyError.is(error) && error.code === code) return true;
        throw error;
      },
    );
  const failed = `${name}-failed`;
  await builder.createQueue(failed);
  const deadLetter = { queue: failed, maximumReceives: 1 };
  await builder.createQueue(name, { attributes: { deadLetter, maxMessages: 1 } });
  if (!(await isRefused(remover.deleteQueue(failed), "UNSAFE"))) {
    findings.report("side-effects", `${failed} was deleted while ${name} used it`);
    return;
  }
  const own = { deadLetter: { ...deadLetter, queue: name } };
  if (!(await isRefused(remover.setQueueAttributes(name, own), "INVALID_ATTRIBUTE")))
    findings.report("side-effects", `${name} became its own dead-letter queue`);

  await builder.topic(name).subscribe(name);
  await builder.topic(name).publishBatch(BODIES);
  await remover.deleteTopic(name);
  await stack.sleep(LINGER_MS);
  await builder.setQueueAttributes(name, { maxMessages: null });
  const count = async (): Promise<number> => (await remover.describeQueue(name)).available;
  for (let poll = 0; poll < POLLS_MAX && (await count()) < BODIES.length; poll++)
    await stack.sleep(POLL_MS);
  const found = await count();
  if (found !== BODIES.length)
    findings.report(
      "side-effects",
      `${name} got ${found} of ${BODIES.length} copies of its deleted topic`,
    );

  await builder.deleteQueue(name);
  await remover.deleteQueue(failed);
  findings.add("teardowns");
}
