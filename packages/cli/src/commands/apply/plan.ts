/**
 * Compares a declared file with a cluster, without changing it. The result is the list of steps that `kqueuey apply`
 * takes, or an error with everything that the cluster would reject.
 */
import type {
  ClusterClient,
  JobAttributes,
  Limit,
  QueueAttributes,
  QueueDescription,
  Schedule,
  WantedQueueAttributes,
} from "@kqueuey/client";
import { readerOf } from "@kqueuey/client/internal";
import {
  attemptsOf,
  defaultAttempts,
  effectiveJobAttributes,
  excludedBy,
  FAIRNESS_DEFAULTS,
  FIFO_DEFAULTS,
  isFifoQueueName,
  JOB_ATTRIBUTES,
  KQueueyError,
  PARTITIONS_ATTRIBUTE,
  policyWithAttempts,
  QUEUE_ATTRIBUTE_DEFAULTS,
  type QueueFeature,
} from "@kqueuey/contract";
import {
  type Declarations,
  type DeclaredQueue,
  declarationsError,
  findZoneAmbiguity,
} from "@kqueuey/server";
import type { Pair } from "../../render/jobs.ts";
import { attributePairs } from "../queue/attributes.ts";
import { definitionPairs } from "../schedule/format.ts";
import { listSchedules } from "../schedule/list.ts";
import { readEach, unlessMissing } from "./inventory.ts";
import { compare, type Plan, type Step } from "./step.ts";
import { planTopic } from "./topic-plan.ts";
import { lossWarningsOf, type Warning, warningsOf } from "./warnings.ts";

/** A queue as the cluster has it. The description is undefined if the queue does not exist. */
interface Current {
  readonly description: QueueDescription | undefined;
  readonly schedules: ReadonlyMap<string, Schedule>;
}

/** The job attributes that a partitioned queue cannot have. */
const UNPARTITIONED = JOB_ATTRIBUTES.filter(
  ({ feature }) => feature && conflictsWithPartitions(feature),
);

/** Returns the steps in the order in which they must run. Throws CONFIG_INVALID. */
export async function planApply(
  client: ClusterClient,
  { file, queues, topics }: Declarations,
  signal: AbortSignal,
): Promise<readonly Step[]> {
  const reads = [
    ...queues.map(
      (queue) => () => planQueue(client, queue, signal).catch(namingLine(file, queue.line)),
    ),
    ...topics.map(
      (topic) => () => planTopic(client, topic, signal).catch(namingLine(file, topic.line)),
    ),
  ];
  const plans = await readEach(reads, (read) => read());
  const problems = plans.flatMap((plan) => plan.problems);
  if (problems.length > 0) throw declarationsError(file, problems);
  return plans.flatMap((plan) => plan.steps);
}

async function planQueue(
  client: ClusterClient,
  queue: DeclaredQueue,
  signal: AbortSignal,
): Promise<Plan> {
  const current = await readCurrent(client, queue, signal);
  const conflicts =
    current.description === undefined ? [] : conflictsOf(queue, current.description);
  const problems = [
    ...conflicts.map((text) => ({ line: queue.line, text: `queues.${queue.name} ${text}` })),
    ...ambiguousZonesOf(queue, current),
  ];
  const losses =
    current.description === undefined
      ? []
      : await lossWarningsOf(readerOf(client, signal), queue, current.description);
  return { steps: stepsOf(queue, current, { client, signal }, losses), problems };
}

/** Returns a rejection handler that adds a place in the file to the message of an error. */
export function namingLine(file: string, line: number): (error: unknown) => never {
  return (error) => {
    if (!KQueueyError.is(error)) throw error;
    const details = { ...error.details, file, line };
    throw new KQueueyError(error.code, `${file}:${line}: ${error.message}`, { details });
  };
}

async function readCurrent(
  client: ClusterClient,
  { name, schedules }: DeclaredQueue,
  signal: AbortSignal,
): Promise<Current> {
  const description = await client.describeQueue(name, { signal }).catch(unlessMissing);
  if (schedules.length === 0) return { description, schedules: new Map() };
  const listed = (await listSchedules(client, name, signal).catch(unlessMissing)) ?? [];
  return {
    description,
    schedules: new Map(listed.map(({ schedule }) => [schedule.name, schedule])),
  };
}

/** Returns why the existing queue cannot take the declared settings. */
function conflictsOf(queue: DeclaredQueue, description: QueueDescription): readonly string[] {
  const { attributes: has } = description;
  const { fifo, partitions = 1, jobs, maximumMessageBytes } = queue.attributes;
  const conflicts: string[] = [];
  const isRepartitioned = partitions > 1 && partitions !== has.partitions;
  const scope = has.fifo?.deduplicationScope;
  const mayNarrow = fifo?.deduplicationScope === "messageGroup" && isRepartitioned;
  if (fifo !== undefined && fifo.deduplicationScope !== scope && !mayNarrow) {
    conflicts.push(
      `exists with the deduplication scope ${scope}, which cannot be changed: write deduplicationScope: ${scope} under fifo`,
    );
  }
  if (
    (queue.attributes.partitions ?? has.partitions ?? 1) > 1 &&
    preventsPartitions(effectiveJobAttributes(jobs))
  ) {
    conflicts.push(`is partitioned, so it cannot have ${listUnpartitioned()}`);
  }
  if (isRepartitioned && preventsPartitions(has)) {
    conflicts.push(
      `cannot be partitioned while it has ${listUnpartitioned()}: remove them first, in a separate step`,
    );
  }
  // The file's own maximum has already been compared with its schedules.
  const bytesMax = maximumMessageBytes ?? has.maximumMessageBytes;
  for (const { name } of queue.schedules.filter(({ messageBytes }) => messageBytes > bytesMax)) {
    conflicts.push(`allows messages of ${bytesMax} bytes, but that of schedule ${name} is larger`);
  }
  return conflicts;
}

/** The reader of the file accepts these zones, because a schedule that has one may keep it. */
function* ambiguousZonesOf(
  queue: DeclaredQueue,
  { schedules }: Current,
): Iterable<{ readonly line: number; readonly text: string }> {
  for (const { name, line, definition } of queue.schedules) {
    const problem = findZoneAmbiguity(definition.timeZone ?? "", schedules.get(name)?.timeZone);
    if (problem !== undefined)
      yield { line, text: `queues.${queue.name}.schedules.${name} is invalid: ${problem}` };
  }
}

function conflictsWithPartitions(feature: QueueFeature): boolean {
  return [false, true].some(
    (isFifo) => excludedBy(feature, { isFifo, isPartitioned: true }) === "partitioned",
  );
}

function preventsPartitions(attributes: JobAttributes): boolean {
  return UNPARTITIONED.some(({ name }) => attributes[name] !== undefined);
}

/** Lists what a partitioned queue cannot have, such as "limit or maxMessages". */
function listUnpartitioned(): string {
  const names = new Set(UNPARTITIONED.map(({ yaml }) => yaml));
  return [...names].join(", ").replace(/, (?=\w+$)/, " or ");
}

/** A rate without a unit in a file counts deliveries, which a request must state if it replaces a rate in costs. */
function limitsWithUnits({ limit, groupLimit, groupOverrides }: JobAttributes): JobAttributes {
  const stated = (each: Limit): Limit =>
    each.rate ? { ...each, rate: { ...each.rate, unit: each.rate.unit ?? "deliveries" } } : each;
  const overrides = Object.entries(groupOverrides ?? {}).map(([id, each]) => [id, stated(each)]);
  return {
    ...(limit && { limit: stated(limit) }),
    ...(groupLimit && { groupLimit: stated(groupLimit) }),
    ...(groupOverrides && { groupOverrides: Object.fromEntries(overrides) }),
  };
}

function stepsOf(
  declaration: DeclaredQueue,
  { description, schedules: existing }: Current,
  { client, signal }: { readonly client: ClusterClient; readonly signal: AbortSignal },
  losses: readonly Warning[],
): readonly Step[] {
  const { name: queue, line, attributes, schedules } = declaration;
  const { jobs, ...basic } = attributes;
  // An attribute that the file turns off stays in the list, with the value undefined.
  const off = Object.fromEntries(Object.keys(jobs).map((name) => [name, undefined]));
  const effective = effectiveJobAttributes(jobs);
  const declared = Object.entries({ ...basic, ...off, ...effective });
  const before = description?.attributes ?? defaultsOf(declaration);
  const merged = { ...before, ...Object.fromEntries(declared) };
  const deadLetter = policyWithAttempts(queue, merged.deadLetter, jobs.attempts);
  const after = { ...merged, deadLetter, attempts: attemptsOf(queue, deadLetter) };
  const wanted: WantedQueueAttributes = Object.fromEntries(
    Object.entries({ ...Object.fromEntries(declared), ...limitsWithUnits(effective) }).map(
      ([name, value]) => [name, value ?? null],
    ),
  );
  const own: Step = {
    queue,
    line,
    warnings: description && [
      ...losses,
      ...warningsOf(declaration, description, [...existing.keys()]),
    ],
    ...compare(description !== undefined, settingsOf(before), settingsOf(after)),
    run: async () => {
      // The file lists all overrides, whereas `ensureQueue` keeps those that it is not given.
      const { groupOverrides, ...others } = wanted;
      const groups = Object.keys(description?.attributes.groupOverrides ?? {});
      if (groupOverrides && groups.some((group) => !Object.hasOwn(groupOverrides, group))) {
        await client.ensureQueue(queue, { attributes: others, signal });
        await client.setQueueAttributes(queue, { groupOverrides }, { signal });
        return "updated";
      }
      const { created, changed } = await client.ensureQueue(queue, { attributes: wanted, signal });
      if (created) return "created";
      return changed.length > 0 ? "updated" : "unchanged";
    },
  };
  const ofSchedules = schedules.map(({ name, line: at, definition }): Step => {
    const stored = existing.get(name);
    const storedPairs = stored === undefined ? [] : definitionPairs(stored);
    return {
      queue,
      schedule: name,
      line: at,
      ...compare(stored !== undefined, storedPairs, definitionPairs(definition)),
      run: async () =>
        (await client.queue(queue).putSchedule(name, definition, { signal })).outcome,
    };
  });
  return [own, ...ofSchedules];
}

function defaultsOf({ name: queue, attributes }: DeclaredQueue): QueueAttributes {
  const fifo = isFifoQueueName(queue) ? FIFO_DEFAULTS : undefined;
  // A dead-letter queue that the file names takes the place of the default attempts.
  const attempts = attributes.deadLetter ? undefined : defaultAttempts(isFifoQueueName(queue));
  const deadLetter = policyWithAttempts(queue, undefined, attempts);
  return { ...QUEUE_ATTRIBUTE_DEFAULTS, attempts, deadLetter, fairness: undefined, fifo };
}

/** Returns all settings as text, including the defaults that a description leaves out. */
function settingsOf(attributes: QueueAttributes): readonly Pair[] {
  const { fairness = FAIRNESS_DEFAULTS, partitions = PARTITIONS_ATTRIBUTE.default } = attributes;
  return [...attributePairs({ ...attributes, fairness }), ["partitions", String(partitions)]];
}
