/** Explains a node's problems for `kqueuey doctor`. It uses only local state, so it also works without a quorum. */
import type { MonotonicMs } from "@kqueuey/base";
import { type Diagnosis, listOf, ownerOfManagedQueue, toDiagnosis } from "@kqueuey/contract";
import { isTopicName, type QueueId, topicNameOf } from "@kqueuey/queue";
import { METADATA_GROUP, type NodeEngine } from "@kqueuey/replica";
import { clusterHealth, knowledgeOf } from "../broker/status/group-health.ts";
import type { ConditionName, Conditions } from "./conditions.ts";
import type { LogFields } from "./log.ts";
import { findStuckMessages } from "./messages-in-transit.ts";
import { listNames } from "./name-list.ts";
import type { RecentRefusals } from "./recent-refusals.ts";

/** Memory is low above this part of the budget. A single queue refuses sends at four fifths. */
export const MEMORY_LOW_PART = 0.7;

/** The queues of at most this many lost messages are looked up in each replica. */
const LOST_MESSAGES_MAX = 1_000;
/** A backlog is named if it has at least this part of the used memory. */
const NAMED_PART_MIN = 1 / 50;
/** The conditions that affect every replica on the node, unless they name their groups. */
const NODE_WIDE: readonly ConditionName[] = ["disk.full", "memory.short", "storage.corrupt"];

/** The components from which the diagnoses are derived. */
export interface DiagnosisSources {
  readonly engine: NodeEngine;
  readonly conditions: Conditions;
  readonly refusals: RecentRefusals;
}

/** The causes of a node's problems, and the queues that they affect. */
export interface Diagnoses {
  /** The details of the active conditions. */
  readonly conditions: readonly Diagnosis[];
  readonly memoryHolders: readonly Diagnosis[];
  /** The calls that keep being refused, or that wait for a leader. */
  readonly failingCalls: readonly Diagnosis[];
  readonly missingQueues: readonly Diagnosis[];
}

/** Returns the current diagnoses. */
export function diagnose(sources: DiagnosisSources, nowMs: MonotonicMs): Diagnoses {
  const { engine, conditions, refusals } = sources;
  const explained = conditions.names
    .filter((condition) => condition !== "calls.refused")
    .map((condition) => {
      const fields = conditions.fieldsOf(condition);
      const queues = listNames(affectedQueues(engine, condition, fields, nowMs));
      return toDiagnosis({ queues, ...fields, condition });
    });
  const shortages = refusals.shortages().map((each) => ({ ...each, condition: "calls.refused" }));
  return {
    conditions: [...explained, ...shortages],
    memoryHolders: findMemoryHolders(sources),
    failingCalls: [...findLeaderless(engine, nowMs), ...refusals.others()],
    missingQueues: findMissingQueues(sources, nowMs),
  };
}

function findMissingQueues(
  { engine, refusals }: DiagnosisSources,
  nowMs: MonotonicMs,
): readonly Diagnosis[] {
  const metadata = engine.replica(METADATA_GROUP)?.machine;
  if (metadata === undefined) return [];
  return refusals.missingQueues.list(nowMs, (name) => metadata.findQueue(name)?.state === "active");
}

/** Names the largest queues when memory is low. A queue that is refused may be small, and only fill one of them. */
function findMemoryHolders({ engine, refusals }: DiagnosisSources): readonly Diagnosis[] {
  const { retainedBytes, budgetBytes } = engine.memory;
  if (retainedBytes <= MEMORY_LOW_PART * budgetBytes && !refusals.isMemoryShort) return [];
  const sizes = new Map<QueueId, number>();
  for (const { machine } of engine.replicas())
    for (const { publicId, backlog } of machine.meter.holders.values())
      sizes.set(publicId, backlog + (sizes.get(publicId) ?? 0));
  const metadata = engine.replica(METADATA_GROUP)?.machine;
  const names = [...sizes]
    .filter(([, bytes]) => bytes >= NAMED_PART_MIN * retainedBytes)
    .sort(([, one], [, other]) => other - one)
    .flatMap(([id]) => metadata?.catalogueEntry(id)?.name ?? [])
    .map((name) => (isTopicName(name) ? `topic ${topicNameOf(name)}` : name));
  if (names.length === 0) return [];
  const why = `memory is low, and the largest backlogs are in ${listNames(names)}`;
  return [{ why, advice: "drain or purge them (kqueuey queue purge QUEUE), or add memory" }];
}

function affectedQueues(
  engine: NodeEngine,
  condition: ConditionName,
  { groups }: LogFields,
  nowMs: MonotonicMs,
): readonly string[] {
  if (condition === "messages.stuck")
    return findStuckMessages(engine, nowMs).map(({ queue }) => queue);
  if (condition === "messages.lost") {
    const lost = [...engine.replicas()].flatMap((replica) => replica.lost.list(LOST_MESSAGES_MAX));
    return lost.map(({ queue }) => queue);
  }
  if (typeof groups === "string" && groups !== "")
    return queuesIn(engine, groups.split(",").map(Number));
  if (!NODE_WIDE.includes(condition)) return [];
  const self = engine.replica(METADATA_GROUP)?.raft.status().id;
  const placed = engine.layout?.groups.filter(({ nodes }) => nodes.some((id) => id === self)) ?? [];
  return queuesIn(engine, [METADATA_GROUP, ...placed.map(({ id }) => id)]);
}

function findLeaderless(engine: NodeEngine, nowMs: MonotonicMs): readonly Diagnosis[] {
  const groups = clusterHealth(knowledgeOf(engine, engine.reports(nowMs)))
    .groups.filter(({ leader, isFounding }) => leader === undefined && !isFounding)
    .map(({ id }) => id);
  const queues = listNames(queuesIn(engine, groups));
  if (queues === "") return [];
  const why = `calls wait or fail without a leader in ${listOf("group", groups)}`;
  return [{ why, queues, advice: "kqueuey cluster status" }];
}

/** Lists the queues that have a partition in one of the groups. A listed queue stands for its managed queue too. */
function queuesIn(engine: NodeEngine, groups: readonly number[]): readonly string[] {
  const metadata = engine.replica(METADATA_GROUP)?.machine;
  if (metadata === undefined || groups.length === 0) return [];
  const names = new Set(
    metadata
      .list({ prefix: "", after: "", limit: Number.POSITIVE_INFINITY })
      .filter((entry) => (entry.partitions ?? [entry]).some(({ group }) => groups.includes(group)))
      .map(({ name }) => name),
  );
  return [...names].filter((name) => !names.has(ownerOfManagedQueue(name) ?? ""));
}
