/** Draws a topic with one branch per subscription, which leads through its filter to its queue. */
import type { Subscription, TopicSummary } from "@kqueuey/contract";
import { type ReactNode, useDeferredValue, useMemo, useState } from "react";
import { Empty } from "../../components/notice.tsx";
import { SearchField } from "../../components/search-field.tsx";
import { subscriptionFindings } from "../../health/topic-findings.ts";
import { count, rate } from "../../text/format.ts";
import { Branch } from "./branch.tsx";
import { describeTrial, type Sample, trySample } from "./sample.tsx";
import type { SubscriberStats } from "./subscriber-stats.ts";
import type { TopicAction } from "./topic-dialog.tsx";

/** The number of branches that are drawn at first, and that each click adds. */
const BRANCHES_STEP = 20;

interface FanOutProps {
  readonly topic: TopicSummary;
  readonly subscriptions: readonly Subscription[];
  readonly subscribers: SubscriberStats | undefined;
  /** The message that is being tried, if any. */
  readonly sample: Sample | undefined;
  readonly onAction: (action: TopicAction) => void;
}

/** Draws the branches by name. If they do not all fit, matches and problems come first, and a search appears. */
export function FanOut(props: FanOutProps): ReactNode {
  const { topic, subscriptions, subscribers, sample: typed, onAction } = props;
  const [search, setSearch] = useState("");
  const [limit, setLimit] = useState(BRANCHES_STEP);
  const sample = useDeferredValue(typed);
  const trial = useMemo(() => sample && trySample(sample, subscriptions), [sample, subscriptions]);
  if (subscriptions.length === 0) {
    return (
      <Empty title="No queue is subscribed">
        <p>A message that is published now reaches no queue, and is not kept.</p>
      </Empty>
    );
  }
  const isLong = subscriptions.length > BRANCHES_STEP;
  const wanted = isLong ? search.trim().toLowerCase() : "";
  const found = branchesOf(subscriptions, typeof trial === "object" ? trial : undefined).filter(
    ({ subscription }) => subscription.queue.toLowerCase().includes(wanted),
  );
  if (isLong) found.sort((one, other) => other.rank - one.rank);
  return (
    <>
      <p className="fan__verdict" role="status">
        {trial && describeTrial(trial)}
      </p>
      {isLong && (
        <div className="panel__head">
          <SearchField label="Search by queue" value={search} onChange={setSearch} />
          <p className="quiet">
            Showing {count(Math.min(limit, found.length))} of {count(subscriptions.length)}
          </p>
        </div>
      )}
      <div className="fan">
        <p className="fan__topic">
          <strong>{topic.name}</strong>
          {topic.counts && <small>{rate(topic.counts.publishedPerSecond)} per second</small>}
        </p>
        <ul>
          {found.slice(0, limit).map(({ key, subscription, reasons }) => (
            <Branch
              key={key}
              subscription={subscription}
              deadLetters={subscribers?.get(subscription.queue)}
              reasons={reasons}
              onAction={onAction}
            />
          ))}
        </ul>
      </div>
      {found.length > limit && (
        <button
          type="button"
          className="button fan__more"
          onClick={() => setLimit(limit + BRANCHES_STEP)}
        >
          Show more
        </button>
      )}
    </>
  );
}

function branchesOf(
  subscriptions: readonly Subscription[],
  trial: ReadonlyMap<Subscription, readonly string[]> | undefined,
) {
  const nowMs = Date.now();
  return subscriptions.map((subscription, index) => {
    const { queue, isDraining, state = "ok" } = subscription;
    const reasons = trial?.get(subscription);
    const hasProblem = state !== "ok" || subscriptionFindings([subscription], nowMs).length > 0;
    const rank = (reasons?.length === 0 ? 2 : 0) + (hasProblem ? 1 : 0);
    // A queue has at most one live subscription, but may have several that have ended.
    return { key: isDraining ? `${queue} ${index}` : queue, subscription, reasons, rank };
  });
}
