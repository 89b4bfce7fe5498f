/** The checks of `kqueuey doctor` that look for backlogs, dropped copies, and queues that cannot take their copies. */
import type { ClusterClient, TopicDescription, TopicSummary } from "@kqueuey/client";
import { readerOf } from "@kqueuey/client/internal";
import { readSubscriptions } from "@kqueuey/client/shared";
import { diagnoseSubscription, diagnoseTopic, KQueueyError } from "@kqueuey/contract";
import { ignoreMissingTopic, topicsOf } from "../cluster/topic-lists.ts";
import { formatShortDuration } from "../render/progress.ts";
import { formatCount } from "../render/table.ts";
import { encryptionFindings } from "./encryption-checks.ts";
import { type Finding, formatNames } from "./finding.ts";

type Clock = Parameters<typeof diagnoseTopic>[1];

const CONCURRENT_READS_MAX = 8;
/** Further problems are only counted. */
const WARNINGS_MAX = 20;
const NEXT = "kqueuey topic list";

/** Checks the topics until `signal` is aborted. It reports nothing unless the cluster is known to have a topic. */
export async function checkTopics(
  client: ClusterClient,
  nowMs: number,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const clock = { nowMs, formatDuration: formatShortDuration };
  const topics: TopicSummary[] = [];
  const described = new Map<string, TopicDescription | undefined>();
  const notes: Finding[] = [];
  try {
    for await (const topic of topicsOf(client, { signal })) topics.push(topic);
    // The topics with known problems come first, in case the time runs out.
    topics.sort(
      (one, other) => diagnoseTopic(other, clock).length - diagnoseTopic(one, clock).length,
    );
    const remaining = topics.filter(({ counts }) => counts !== undefined).values();
    const describe = async (): Promise<void> => {
      for (const { name } of remaining)
        described.set(name, await client.describeTopic(name, { signal }).catch(ignoreMissingTopic));
    };
    await Promise.all(Array.from({ length: CONCURRENT_READS_MAX }, describe));
  } catch (error) {
    const why = signal.aborted ? "the check timed out" : KQueueyError.from(error).message;
    if (topics.length > 0)
      notes.push({
        severity: "ok",
        where: "topics",
        what: `not all topics were checked: ${why}`,
        next: NEXT,
      });
  }
  const warnings: Finding[] = topics.flatMap((topic) =>
    warningsOf(described.get(topic.name) ?? { subscriptions: [], ...topic }, clock).map((each) => ({
      topic: topic.name,
      ...each,
    })),
  );
  const more = warnings.splice(WARNINGS_MAX).length;
  if (more > 0) warnings.push(warning(`more problems with topics: ${formatCount(more)}`, NEXT));
  const descriptions = [...described.values()].filter((each) => each !== undefined);
  return [...warnings, ...encryptionFindings("topics", descriptions), ...notes];
}

/**
 * Names the subscriptions that drop undeliverable copies, as all did before release 2.0.0. It is a note, because those
 * of the SNS API are meant to. If the subscriptions cannot be listed, other checks report the cause.
 */
export async function checkDroppingSubscriptions(
  client: ClusterClient,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const names: string[] = [];
  const topics = new Set<string>();
  try {
    for await (const { topic, queue, keepsCopies } of readSubscriptions(readerOf(client, signal))) {
      if (keepsCopies) continue;
      names.push(`${queue} of topic ${topic}`);
      topics.add(topic);
    }
  } catch {
    // The note still names the subscriptions that have been read.
  }
  const [first] = topics;
  if (first === undefined) return [];
  const what = `these subscriptions drop the copies that no queue can take: ${formatNames(names)}`;
  const next = `unless an SNS application expects that, renew them with kqueuey apply, or with the commands from kqueuey topic show ${topics.size === 1 ? first : "TOPIC"}`;
  return [{ severity: "ok", where: "topics", what, next }];
}

/**
 * Selects the nodes' findings about topics that `checkTopics` has not reported, such as deleted topics, which have no
 * description. Several nodes and partitions may report one problem, with different ages but the same next step.
 */
export function selectUnreported(
  ofNodes: readonly Finding[],
  reported: readonly Finding[],
): readonly Finding[] {
  const known = reported.flatMap(({ topic }) => topic ?? []);
  const isFirst = ({ topic, next }: Finding, at: number): boolean =>
    ofNodes.findIndex((each) => each.topic === topic && each.next === next) === at;
  return ofNodes
    .filter(isFirst)
    .filter(({ topic = "" }) => !known.includes(topic))
    .slice(0, WARNINGS_MAX - known.length);
}

function warningsOf(topic: TopicDescription, clock: Clock): readonly Finding[] {
  if (topic.counts === undefined) {
    return [
      warning(
        `topic ${topic.name} or one of its partitions is unavailable`,
        "kqueuey cluster status",
      ),
    ];
  }
  const problems = topic.subscriptions.flatMap((each) => diagnoseSubscription(each, clock));
  // The totals also cover the subscriptions that have ended.
  const others = diagnoseTopic(topic, clock).filter(({ kind }) =>
    problems.every((each) => each.kind !== kind),
  );
  return [...problems, ...others].map(({ summary, advice }) => warning(summary, advice));
}

function warning(what: string, next: string): Finding {
  return { severity: "warning", where: "topics", what, next };
}
