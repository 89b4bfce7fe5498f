/** Generates the native calls that only read, and the step that ends a round and reads every queue. */

import type { PeekedMessage, PeekState } from "../../../../../packages/client/src/index.ts";
import { type Caller, describeFailure } from "../caller.ts";
import { inPromisedOrder, withoutPosition } from "../freedoms.ts";
import { callText, type Step, shrinkable, step } from "../step.ts";
import { ROUND_MS } from "../timing.ts";
import type { Generator, Target } from "./choices.ts";
import { CONTEXT, FIND_MESSAGES } from "./find.ts";
import { readHistory } from "./history.ts";
import { LIST_MESSAGE_GROUPS } from "./message-groups.ts";
import { isNotEmpty } from "./messages.ts";
import { LIST_CLUSTER_WORKERS, LIST_WORKERS } from "./workers.ts";

/** A replica has its first sample of statistics within this time after it has started. */
const FIRST_SAMPLE_MS_MAX = 4 * ROUND_MS;

const STATES: readonly PeekState[] = ["next", "available", "delayed", "in_flight", "all", "dead"];

/** The generators of the operations that change nothing. */
export const INSPECTION_GENERATORS = {
  describeQueue: { weight: 4, generate: (choices) => [describe(choices.queue().name)] },
  listQueues: {
    weight: 1,
    generate({ random }) {
      const options = { prefix: random.pick(["", "dead"]), limit: random.between(1, 6) };
      const run = ({ client }: Caller) => client.listQueues(options);
      return [step(callText("listQueues", options), run, ({ queues }) => isNotEmpty(queues))];
    },
  },
  peekMessages: {
    weight: 4,
    generate(choices) {
      const { name } = choices.queue();
      const state = choices.random.pick(STATES);
      const limit = state === "next" ? 100 : 3;
      const run = (caller: Caller) => peekAll(caller, name, { state, limit });
      return [step(callText("peekAll", name, state), run, isNotEmpty)];
    },
  },
  listMessageGroups: LIST_MESSAGE_GROUPS,
  findMessages: FIND_MESSAGES,
  listWorkers: LIST_WORKERS,
  listClusterWorkers: LIST_CLUSTER_WORKERS,
  explainMessage: {
    weight: 4,
    generate: (choices) => choices.sent().map(explain),
  },
  listQueueStats: {
    weight: 2,
    generate({ random }) {
      const options = { sort: random.pick(["name", "available", "in_flight"] as const) };
      const run = async ({ client, deployment }: Caller) => {
        await deployment.awaitReports();
        return client.listQueueStats(options);
      };
      return [step(callText("listQueueStats", options), run, ({ total }) => total.available > 0)];
    },
  },
  getQueueHistory: {
    weight: 1,
    // Samples are estimates, so only their existence is compared.
    generate(choices) {
      const queue = choices.queue().name;
      const run = async (caller: Caller) => {
        await caller.sleepUntil(3 * ROUND_MS);
        const samples = await caller.client.queueHistory({ queue });
        // A restart discards a replica's samples. Before the first sample is due, no layout has any.
        const { elapsedMs, failures } = caller.deployment;
        const isAfterFailure = elapsedMs - failures.recoveredAtMs < FIRST_SAMPLE_MS_MAX;
        return isNotEmpty(samples) || (isAfterFailure && elapsedMs >= FIRST_SAMPLE_MS_MAX);
      };
      return [step(callText("waitForHistory", queue), run, (hasSamples) => hasSamples)];
    },
  },
  getQueueHealth: {
    weight: 1,
    // Diagnoses rest on what each leader has seen, so only the number of judged queues is compared.
    generate() {
      const run = async ({ deployment, node }: Caller) => {
        await deployment.avoidFailures();
        const check = deployment.operation(node, "getQueueHealth");
        return (await check(CONTEXT, { queue: "", search: "" })).queueCount;
      };
      return [step("getQueueHealth().queueCount", run, (count) => count > 0)];
    },
  },
  clusterStatus: { weight: 1, generate: () => [pausedQueues()] },
} satisfies Record<string, Generator>;

/** A step that describes a queue. */
export function describe(queue: string): Step {
  return step(callText("describeQueue", queue), ({ client }) => client.describeQueue(queue));
}

/** A step that explains a message. */
export function explain({ queue, label }: Target): Step {
  const run = async (caller: Caller) => {
    const explanation = await caller.client.explainMessage(queue, caller.id(label));
    return withoutPosition(explanation);
  };
  return step(callText("explainMessage", queue, label), run, ({ reason }) => reason !== "gone");
}

/** A step that reads the part of the cluster's status that does not describe the layout. */
export function pausedQueues(): Step {
  return step("clusterStatus().pausedQueues", async (caller) => {
    const { failures, elapsedMs: startMs } = caller.deployment;
    const status = await caller.client.clusterStatus();
    if (failures.recoveredAtMs <= startMs) return status.pausedQueues;
    // The status must work without a leader, so a node that knows none yet responds from its own, stale replica.
    await caller.deployment.awaitLeaders();
    return (await caller.client.clusterStatus()).pausedQueues;
  });
}

/** A step that waits for the start of a later round, and then reads all queues. */
export function endRound(count = 1): Step {
  const create = (rounds: number): Step =>
    step(`waitAndReadAllQueues(${(rounds * ROUND_MS) / 1_000} s)`, async (caller) => {
      await caller.sleepUntil(rounds * ROUND_MS);
      const waited = await Promise.all(caller.waiting.splice(0));
      return { waited, ...(await readQueues(caller)) };
    });
  return shrinkable(count, (rounds) => (rounds > 1 ? [1] : []), create);
}

/** A step that reads the messages and descriptions of all queues. */
export function readAllQueues(): Step {
  return step("readAllQueues()", readQueues);
}

async function readQueues(caller: Caller): Promise<object> {
  await caller.deployment.awaitReports();
  const { queues } = await caller.client.listQueues();
  const read = async (name: string) => {
    const [messages, description] = await Promise.all([
      peekAll(caller, name, { state: "all", limit: 100 }).catch(describeFailure),
      caller.client.describeQueue(name).catch(describeFailure),
    ]);
    const keepsHistory =
      "attributes" in description && description.attributes.historyMs !== undefined;
    const finished = keepsHistory ? await readHistory(caller, name) : undefined;
    return [name, { messages, description, finished }];
  };
  return Object.fromEntries(await Promise.all(queues.map(read)));
}

async function peekAll(
  caller: Caller,
  queue: string,
  options: { state: PeekState; limit: number },
) {
  let page = await caller.client.peekMessages(queue, options);
  const messages: PeekedMessage[] = [...page.messages];
  while (page.nextAfter !== undefined) {
    page = await caller.client.peekMessages(queue, { after: page.nextAfter, ...options });
    messages.push(...page.messages);
  }
  const labelled = messages.map((message) => {
    const { id, text = "", attributes, deadLetterSource = page.queue } = message;
    return {
      label: caller.identify(deadLetterSource, id, text, attributes["kqueuey.tick"]),
      ...message,
    };
  });
  return inPromisedOrder(queue, labelled);
}
