/** Diagnoses topics and subscriptions, so that `kqueuey doctor` and the console report the same problems. */

/** The counts of a topic or a subscription, from the client or as a protobuf message. */
interface CopyCounts {
  readonly backlog: number | bigint;
  readonly oldestAgeMs: number | bigint;
  readonly dropped: number | bigint;
  readonly lastDroppedAtMs?: number | bigint | undefined;
}

interface SubscriptionStatus {
  readonly topic: string;
  readonly queue: string;
  readonly state?: string | undefined;
  readonly isDraining: boolean;
  readonly keepsCopies?: boolean | undefined;
  readonly deadLetterQueue?: string | undefined;
  readonly counts?: CopyCounts | undefined;
}

/** A problem and its remedy. Both texts start in lower case and have no full stop. */
export interface TopicProblem {
  readonly kind: "undeliverable" | "backlog" | "drops";
  readonly summary: string;
  readonly advice: string;
}

/** The current time, and the caller's way of writing a duration. */
interface Clock {
  readonly nowMs: number;
  readonly formatDuration: (ms: number) => string;
}

/** A failover or a burst delays copies for less than this. */
export const OLD_COPY_MS = 60_000;
/** The number of dropped copies never falls, so it is reported only for this long after the last drop. */
export const RECENT_DROP_MS = 3_600_000;

/** Returns the problems that the totals of a topic show. A missing queue shows there only once it causes drops. */
export function diagnoseTopic(
  { name, counts }: { readonly name: string; readonly counts?: CopyCounts | undefined },
  clock: Clock,
): readonly TopicProblem[] {
  const advice = `see which subscription is affected: kqueuey topic show ${name}`;
  return countProblems(counts, { topic: name, target: "" }, clock).map((each) => ({
    advice,
    ...each,
  }));
}

/** Returns the problems of one subscription, causes before their effects. */
export function diagnoseSubscription(
  subscription: SubscriptionStatus,
  clock: Clock,
): readonly TopicProblem[] {
  const { topic, queue, counts, deadLetterQueue } = subscription;
  const remedy = backlogRemedy(subscription);
  const fallback =
    deadLetterQueue === undefined
      ? "to keep such copies, subscribe the queue again or give the subscription a dead-letter queue"
      : `check that the dead-letter queue ${deadLetterQueue} exists and accepts them`;
  const advice = {
    backlog: `${remedy}; to delete the waiting copies, run kqueuey topic discard ${topic} ${queue}`,
    drops: `the nodes' log output has the cause; ${fallback}`,
  };
  const effects = countProblems(counts, { topic, target: ` for queue ${queue}` }, clock);
  return [
    ...undeliverable(subscription),
    ...effects.map((each) => ({ advice: advice[each.kind], ...each })),
  ];
}

function backlogRemedy({ state, keepsCopies }: SubscriptionStatus): string {
  if (state === "full") return "the queue is full, so add workers or raise its maximum length";
  if (state === "missing") return "create the queue";
  if (state === "forbidden") return "allow the topic in the queue's policy";
  const check = "check that the nodes are up and have disk space";
  if (state !== "ok" || keepsCopies !== true) return check;
  return `${check}, and that a dead-letter queue can take the copies that are too large for the queue`;
}

function undeliverable(subscription: SubscriptionStatus): readonly TopicProblem[] {
  const { topic, queue, state, isDraining, keepsCopies, deadLetterQueue } = subscription;
  if (isDraining || (state !== "missing" && state !== "forbidden")) return [];
  const cause = state === "missing" ? "does not exist" : "forbids delivery";
  const otherwise = keepsCopies ? "wait until the backlog stops the topic" : "are dropped";
  const fate = deadLetterQueue === undefined ? otherwise : `go to ${deadLetterQueue}`;
  const summary = `queue ${queue} ${cause}, so its copies from topic ${topic} ${fate}`;
  const advice = `${backlogRemedy(subscription)}, or run kqueuey topic unsubscribe ${topic} ${queue}`;
  return [{ kind: "undeliverable", summary, advice }];
}

function countProblems(
  counts: CopyCounts | undefined,
  { topic, target }: { readonly topic: string; readonly target: string },
  { nowMs, formatDuration }: Clock,
) {
  const problems: { readonly kind: "backlog" | "drops"; readonly summary: string }[] = [];
  if (counts === undefined) return problems;
  const { backlog, oldestAgeMs, dropped, lastDroppedAtMs } = counts;
  if (backlog > 0 && oldestAgeMs >= OLD_COPY_MS) {
    const summary = `topic ${topic} has ${formatCopies(backlog)} waiting${target}, the oldest for ${formatDuration(Number(oldestAgeMs))}`;
    problems.push({ kind: "backlog", summary });
  }
  const sinceDropMs = nowMs - Number(lastDroppedAtMs ?? Number.NEGATIVE_INFINITY);
  if (sinceDropMs < RECENT_DROP_MS) {
    const summary = `topic ${topic} has dropped ${formatCopies(dropped)}${target}, most recently ${formatDuration(sinceDropMs)} ago`;
    problems.push({ kind: "drops", summary });
  }
  return problems;
}

/** Formats a number of copies: "1 copy", "1,234 copies". */
export function formatCopies(count: number | bigint): string {
  return `${count.toLocaleString("en-US")} ${Number(count) === 1 ? "copy" : "copies"}`;
}
