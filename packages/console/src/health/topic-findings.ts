/** Presents the problems of topics and subscriptions as findings. */
import {
  diagnoseSubscription,
  diagnoseTopic,
  type Subscription,
  type TopicSummary,
} from "@kqueuey/contract";
import { topicApi } from "../api/clients.ts";
import { usePolling } from "../api/live.ts";
import { duration, sentence } from "../text/format.ts";
import type { Finding } from "./findings.ts";

const SCAN_EVERY_MS = 30_000;
/** A page has 100 topics. */
const SCANNED_PAGES_MAX = 10;

/** Returns the problems of a topic's subscriptions. */
export function subscriptionFindings(
  subscriptions: readonly Subscription[],
  nowMs: number,
): readonly Finding[] {
  return subscriptions.flatMap((each) =>
    diagnoseSubscription(each, { nowMs, formatDuration: duration }).map(({ summary, advice }) =>
      findingOf(each.topic, summary, sentence(advice)),
    ),
  );
}

/** Returns the problems that a topic's totals show. */
export function topicFindings(topic: TopicSummary, nowMs: number): readonly Finding[] {
  return diagnoseTopic(topic, { nowMs, formatDuration: duration }).map(({ summary }) =>
    findingOf(topic.name, summary, "Open the topic to see which subscription is affected."),
  );
}

/** Returns the problems of the cluster's topics. If there are too many to check, the first finding says so. */
export function useTopicFindings(): readonly Finding[] {
  return usePolling(scan, SCAN_EVERY_MS).value ?? [];
}

async function scan(signal: AbortSignal): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (let pages = 1, after = ""; ; pages++) {
    const { topics, nextAfter } = await topicApi.listTopics({ after }, { signal });
    findings.push(...topics.flatMap((topic) => topicFindings(topic, Date.now())));
    if (nextAfter === undefined) return findings;
    if (pages === SCANNED_PAGES_MAX) return [uncheckedAfter(nextAfter), ...findings];
    after = nextAfter;
  }
}

function uncheckedAfter(topic: string): Finding {
  const title = `The topics after ${topic} were not checked`;
  const advice = "The Topics page marks those that need attention.";
  return { severity: "info", title, advice, route: { page: "topics" } };
}

function findingOf(topic: string, summary: string, advice: string): Finding {
  const title = summary.charAt(0).toUpperCase() + summary.slice(1);
  return { severity: "warning", title, advice, route: { page: "topic", topic } };
}
