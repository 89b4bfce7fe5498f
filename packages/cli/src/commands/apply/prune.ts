/**
 * The deletions of `kqueuey apply --prune`.
 *
 * Schedules and subscriptions go first, so that they send nothing more to the queues that follow. A dead-letter queue
 * follows its sources, because the cluster refuses to delete it before them. Topics go last, because their waiting
 * copies are counted for the queues. Messages are counted for the plan, and again immediately
 * before each deletion. The cluster has no conditional deletion, so a message can still arrive between that count and
 * the deletion. The command therefore requires a confirmation even for empty queues.
 */
import { type ErrorCode, KQueueyError, ownerOfManagedQueue } from "@kqueuey/contract";
import { type Declarations, declarationsError } from "@kqueuey/server";
import { readQueueStats } from "../../cluster/queue-stats.ts";
import { formatCount } from "../../render/table.ts";
import { exportedFileOf } from "../export/exported-file.ts";
import {
  describeHeld,
  type HeldMessages,
  heldByQueue,
  heldByTopic,
  targetsOf,
  totalOf,
} from "./held-messages.ts";
import {
  type ClusterDeps,
  type Inventory,
  indexSubscriptions,
  readEach,
  readInventory,
  unlessMissing,
} from "./inventory.ts";
import { type ManagedInventory, narrowToManaged } from "./managed-inventory.ts";
import { type Subject, subjectOf } from "./step.ts";

/** Something that the cluster has. */
interface Resource {
  readonly subject: Subject;
  /** Whether it keeps the history or the results of finished messages, which are deleted with it. */
  readonly hasRecords?: boolean;
  count(): Promise<HeldMessages>;
  remove(): Promise<unknown>;
}

/** Something that the cluster has and the file lacks. */
export interface Deletion extends Resource {
  /** The messages that it held when the plan was made. */
  readonly held: HeldMessages;
  /** How many workers have used it in the last minute, if it is a queue. */
  readonly workers: number;
  /** Why `export` leaves it out, if that can explain its absence from the file. */
  readonly omission: string | undefined;
}

const ADVICE =
  "process or move the messages first, or run the command again with --discard to delete them";

/** A deletion fails with one of these errors if another command has made it since the plan. */
const ALREADY_DELETED: ReadonlySet<ErrorCode> = new Set([
  "QUEUE_NOT_FOUND",
  "SCHEDULE_NOT_FOUND",
  "TOPIC_NOT_FOUND",
]);

/** Returns the deletions in the order of their execution. Throws CONFIG_INVALID if one would break a declared queue. */
export async function planDeletions(
  deps: ClusterDeps,
  declarations: Declarations,
  warn: (text: string) => void,
): Promise<readonly Deletion[]> {
  if (declarations.isBlank) {
    const text =
      "the file declares no queue, so it may be incomplete: to let --prune delete all queues, write queues: {}";
    throw declarationsError(declarations.file, [{ line: 1, text }]);
  }
  const inventory = await readInventory(deps);
  const managed = await narrowToManaged(deps, inventory);
  checkDeadLetterQueues(declarations, managed);
  const kept = new Set([...subjectsOf(declarations)].map(subjectOf));
  const declared = new Set(declarations.queues.map(({ name }) => name));
  const omissions = omissionsOf(inventory, kept);
  for (const [subject, reason] of usedByOthers(inventory, managed, declared)) {
    if (!kept.has(subjectOf(subject)))
      warn(`${subjectOf(subject)} is not deleted, because ${reason}`);
    kept.add(subjectOf(subject));
  }
  const undeclared = [...resourcesOf(deps, managed, declared)].filter(
    ({ subject }) => !kept.has(subjectOf(subject)),
  );
  if (undeclared.length === 0) return [];
  const { queues } = await readQueueStats(deps.client, { signal: deps.signal });
  const workers = new Map(queues.map((row) => [subjectOf({ queue: row.name }), row.workers]));
  return await readEach(undeclared, async (resource) => ({
    held: await resource.count(),
    workers: workers.get(subjectOf(resource.subject)) ?? 0,
    omission: omissions.get(subjectOf(resource.subject)),
    ...resource,
  }));
}

/**
 * Returns why `export` leaves out each schedule and subscription whose queue and topic are in the file. If the file is an
 * export, its author has not chosen to remove them.
 */
function omissionsOf(
  inventory: Inventory,
  declared: ReadonlySet<string>,
): ReadonlyMap<string, string> {
  const isDeclared = (subject: Subject): boolean => declared.has(subjectOf(subject));
  const staying = new Set(
    inventory.queues
      .map(({ name }) => name)
      .filter((name) => isDeclared({ queue: ownerOfManagedQueue(name) ?? name })),
  );
  // Exporting a schedule is slow, and the declared ones are not deleted anyway.
  const queues = inventory.queues.map((queue) => ({
    ...queue,
    schedules: queue.schedules.filter(
      ({ name }) => staying.has(queue.name) && !isDeclared({ queue: queue.name, schedule: name }),
    ),
  }));
  const entries = exportedFileOf({ ...inventory, queues }).omittedEntries.filter(
    ({ subject: { topic, subscription = "" } }) =>
      topic === undefined || (isDeclared({ topic }) && staying.has(subscription)),
  );
  return new Map(entries.map(({ subject, reason }) => [subjectOf(subject), reason]));
}

/** Yields the key's topics and queues on which a queue outside its management depends. */
function* usedByOthers(
  all: Inventory,
  managed: ManagedInventory,
  declared: ReadonlySet<string>,
): Iterable<readonly [Subject, reason: string]> {
  const own = new Set(managed.queues.map(({ name }) => name));
  const usedBy = (queue: string): string =>
    `queue ${queue} uses it, and your access key does not manage that queue`;
  const targets = deadLetterTargetsOf(all.queues);
  const keep = (name: string, reason: string): (readonly [Subject, string])[] =>
    [...chainFrom(name, targets)].flatMap((queue) =>
      own.has(queue) && !declared.has(name)
        ? [[{ queue }, queue === name ? reason : `it gets dead letters from ${name}`] as const]
        : [],
    );
  for (const { topic, queue, deadLetterQueue = "" } of [...managed.foreign.values()].flat()) {
    yield [{ topic }, usedBy(queue)];
    yield* keep(ownerOfManagedQueue(deadLetterQueue) ?? deadLetterQueue, usedBy(queue));
  }
  for (const [name, queue] of targets) if (!own.has(name)) yield* keep(queue, usedBy(name));
}

/** Maps each queue to the dead-letter queue that the user has chosen for it, if that is another queue. */
function deadLetterTargetsOf(queues: Inventory["queues"]): ReadonlyMap<string, string> {
  const targets = new Map<string, string>();
  for (const { name, attributes } of queues) {
    const target = attributes.deadLetter?.queue ?? name;
    if ((ownerOfManagedQueue(target) ?? target) !== name) targets.set(name, target);
  }
  return targets;
}

/** Orders queues so that each precedes its dead-letter queue, unless the two are part of a cycle. */
function sourcesFirst(queues: Inventory["queues"]): Inventory["queues"] {
  const targets = deadLetterTargetsOf(queues);
  const depthOf = (name: string): number => chainFrom(name, targets).size;
  return queues.toSorted((one, other) => depthOf(other.name) - depthOf(one.name));
}

/** Returns a queue, followed by all queues that its dead letters can reach. */
function chainFrom(name: string, targets: ReadonlyMap<string, string>): ReadonlySet<string> {
  const chain = new Set([name]);
  // The loop also visits the names that it adds.
  for (const each of chain) chain.add(targets.get(each) ?? each);
  return chain;
}

/** Selects the deletions that need `--discard`: those of messages, and those of something that `export` leaves out. */
function lossesOf(
  deletions: readonly Deletion[],
): Readonly<Record<"holding" | "omitted", readonly Deletion[]>> {
  return {
    holding: deletions.filter(({ held }) => totalOf(held) > 0),
    omitted: deletions.filter(({ omission }) => omission !== undefined),
  };
}

/** Tells the user of a dry run that the plan needs `--discard`. */
export function warnOfRefusal(deletions: readonly Deletion[], warn: (text: string) => void): void {
  const { holding, omitted } = lossesOf(deletions);
  if (holding.length > 0) warn("this plan deletes messages, so it is refused without --discard");
  if (omitted.length > 0)
    warn("this plan deletes what export leaves out, so it is refused without --discard");
}

/** Throws UNSAFE if the plan needs `--discard`. */
export function checkNothingIsLost(deletions: readonly Deletion[]): void {
  const { holding, omitted } = lossesOf(deletions);
  // Both kinds are named, because --discard permits both.
  const reasons = [
    ...describeFirst(holding, ({ held }) => [`holds ${describeHeld(held)}`, ADVICE]),
    ...describeFirst(omitted, ({ subject, omission }) => [
      `would be deleted although an export cannot contain it (${omission})`,
      `omit --prune to keep it, or delete it with ${deletingCommandOf(subject)} or --discard`,
    ]),
  ];
  if (reasons.length > 0)
    throw new KQueueyError("UNSAFE", `nothing was changed, because ${reasons.join("; also, ")}`);
}

/** Describes the problem of the first deletion, if there is one, and counts the others. */
function describeFirst(
  [first, ...others]: readonly Deletion[],
  describe: (deletion: Deletion) => readonly [problem: string, advice: string],
): readonly string[] {
  if (first === undefined) return [];
  const [problem, advice] = describe(first);
  const more =
    others.length === 0 ? "" : `, and the plan has ${formatCount(others.length)} more like it`;
  return [`${subjectOf(first.subject)} ${problem}${more}: ${advice}`];
}

function deletingCommandOf({ queue, schedule, topic, subscription }: Subject): string {
  return topic === undefined
    ? `kqueuey schedule delete ${queue} ${schedule}`
    : `kqueuey topic unsubscribe ${topic} ${subscription}`;
}

/** Makes one confirmed deletion. It throws UNSAFE instead if the plan showed no messages, and some have arrived. */
export async function runDeletion(deletion: Deletion): Promise<void> {
  const held = totalOf(deletion.held) > 0 ? {} : await deletion.count();
  if (totalOf(held) > 0) {
    const text = `${subjectOf(deletion.subject)} was not deleted, because it now holds ${describeHeld(held)}`;
    throw new KQueueyError("UNSAFE", `${text}: ${ADVICE}`);
  }
  await deletion.remove().catch((error: unknown) => {
    if (!KQueueyError.is(error) || !ALREADY_DELETED.has(error.code)) throw error;
  });
}

/** A queue keeps a dead-letter policy that the file leaves out, and would lose it together with its target. */
function checkDeadLetterQueues({ file, queues }: Declarations, inventory: Inventory): void {
  const declared = new Map(queues.map((queue) => [queue.name, queue]));
  const managed = new Set(inventory.queues.map(({ name }) => name));
  const problems = inventory.queues.flatMap(({ name, attributes: { deadLetter } }) => {
    const source = declared.get(name);
    if (source === undefined || deadLetter === undefined || "deadLetter" in source.attributes)
      return [];
    if (!managed.has(deadLetter.queue)) return [];
    if (declared.has(ownerOfManagedQueue(deadLetter.queue) ?? deadLetter.queue)) return [];
    const text = `queues.${name} still uses the dead-letter queue ${deadLetter.queue}, which --prune would delete: declare that queue, or write deadLetter: off`;
    return [{ line: source.line, text }];
  });
  if (problems.length > 0) throw declarationsError(file, problems);
}

function* subjectsOf({ queues, topics }: Declarations): Iterable<Subject> {
  for (const { name: queue, schedules } of queues) {
    yield { queue };
    for (const { name } of schedules) yield { queue, schedule: name };
  }
  for (const { name: topic, subscriptions } of topics) {
    yield { topic };
    for (const { queue } of subscriptions) yield { topic, subscription: queue };
  }
}

function* resourcesOf(
  deps: ClusterDeps,
  { queues, topics, subscriptions }: Inventory,
  declared: ReadonlySet<string>,
): Iterable<Resource> {
  const { client, signal } = deps;
  for (const { name: queue, schedules } of queues) {
    for (const { name: schedule } of schedules) {
      yield {
        subject: { queue, schedule },
        count: () => Promise.resolve({}),
        remove: () => client.queue(queue).deleteSchedule(schedule, { signal }),
      };
    }
  }
  for (const { topic, queue } of subscriptions) {
    yield {
      subject: { topic, subscription: queue },
      count: () => heldByTopic(deps, topic, queue),
      remove: () => client.topic(topic).unsubscribe(queue, { signal }),
    };
  }
  const byTarget = indexSubscriptions(subscriptions, targetsOf);
  const targets = deadLetterTargetsOf(queues);
  for (const { name: queue, attributes, jobs } of sourcesFirst(queues)) {
    if (ownerOfManagedQueue(queue) !== undefined) continue;
    const sources = new Set(byTarget.get(queue)?.map(({ topic }) => topic));
    yield {
      subject: { queue },
      hasRecords: attributes.historyMs !== undefined || (jobs?.results ?? 0) > 0,
      count: () => heldByQueue(deps, queue, [...sources]),
      remove: async () => {
        // No queue of a cycle can be deleted first, so its source gives up the policy. That source is deleted too.
        const source = [...chainFrom(queue, targets)].find((each) => targets.get(each) === queue);
        if (source !== undefined && !declared.has(source))
          await client
            .setQueueAttributes(source, { deadLetter: null }, { signal })
            .catch(unlessMissing);
        await client.deleteQueue(queue, { signal });
      },
    };
  }
  for (const { name: topic } of topics) {
    yield {
      subject: { topic },
      count: () => heldByTopic(deps, topic),
      remove: () => client.deleteTopic(topic, { signal }),
    };
  }
}
