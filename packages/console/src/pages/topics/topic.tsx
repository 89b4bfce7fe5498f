/** The console's page for one topic. */
import { isFifoQueueName, type TopicCounts, type TopicSummary } from "@kqueuey/contract";
import { type ReactNode, useCallback, useState } from "react";
import { topicApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { ActionMenu, MenuItem } from "../../components/action-menu.tsx";
import { Icon } from "../../components/icon.tsx";
import { Link } from "../../components/link.tsx";
import { LoadError, Loading, Notices } from "../../components/notice.tsx";
import { Stat } from "../../components/stats-panel.tsx";
import { subscriptionFindings } from "../../health/topic-findings.ts";
import { formatBound, sumOf } from "../../stats/dead-letter-counts.ts";
import { age, duration, plural, rate, shortCount } from "../../text/format.ts";
import { Page } from "../page.tsx";
import { FanOut } from "./fan-out.tsx";
import { type Sample, SampleFields } from "./sample.tsx";
import { type SubscriberStats, useSubscriberStats } from "./subscriber-stats.ts";
import { type TopicAction, TopicDialog } from "./topic-dialog.tsx";

const FINDINGS_SHOWN = 3;

/** Shows a topic's problems, totals and subscriptions, and offers its actions. */
export function Topic({ topic: name }: { readonly topic: string }): ReactNode {
  const load = useCallback(
    (signal: AbortSignal) => topicApi.describeTopic({ topic: name }, { signal }),
    [name],
  );
  const { value, problem, refresh } = usePolling(load);
  const subscribers = useSubscriberStats(value?.subscriptions ?? []);
  const [action, setAction] = useState<TopicAction>();
  const [sample, setSample] = useState<Sample>({ body: "", attributes: "" });
  const [isTrying, setTrying] = useState(false);
  const above = <Link to={{ page: "topics" }}>Topics</Link>;
  if (value?.topic === undefined) {
    return (
      <Page title={name} breadcrumbs={above}>
        <Loading text="Loading topic …" problem={problem} />
      </Page>
    );
  }
  const { topic, subscriptions } = value;
  const findings = subscriptionFindings(subscriptions, Date.now());
  const more = findings.length - FINDINGS_SHOWN;
  const close = (): void => {
    setAction(undefined);
    refresh();
  };
  const actions = <Actions name={name} sample={sample} onAction={setAction} />;
  return (
    <Page title={name} breadcrumbs={above} badges={<Badges topic={topic} />} actions={actions}>
      {problem !== undefined && <LoadError problem={problem} />}
      <Notices findings={findings.slice(0, FINDINGS_SHOWN)} />
      {more > 0 && (
        <p className="quiet">The subscriptions below show {plural(more, "more problem")}.</p>
      )}
      <Totals counts={topic.counts} subscribers={subscribers} />
      <section className="panel" aria-labelledby="subscriptions">
        <div className="panel__head">
          <h2 id="subscriptions">{plural(topic.subscriptionCount, "subscription")}</h2>
          <button
            type="button"
            className="button button--small"
            aria-expanded={isTrying}
            onClick={() => setTrying(!isTrying)}
          >
            Try a message
            <Icon name={isTrying ? "up" : "down"} />
          </button>
        </div>
        {isTrying && (
          <div className="form__row form__row--wide">
            <SampleFields sample={sample} onChange={setSample} />
          </div>
        )}
        <FanOut
          topic={topic}
          subscriptions={subscriptions}
          subscribers={subscribers}
          sample={isTrying ? sample : undefined}
          onAction={setAction}
        />
      </section>
      {action !== undefined && (
        <TopicDialog topic={name} subscriptions={subscriptions} action={action} onClose={close} />
      )}
    </Page>
  );
}

interface ActionsProps {
  readonly name: string;
  readonly sample: Sample;
  readonly onAction: (action: TopicAction) => void;
}

function Actions({ name, sample, onAction }: ActionsProps): ReactNode {
  return (
    <>
      <button
        type="button"
        className="button"
        onClick={() => onAction({ kind: "publish", sample })}
      >
        <Icon name="send" />
        Publish
      </button>
      <button type="button" className="button" onClick={() => onAction({ kind: "subscribe" })}>
        <Icon name="plus" />
        Subscribe a queue
      </button>
      <ActionMenu label={`More actions for ${name}`}>
        <MenuItem icon="trash" onChoose={() => onAction({ kind: "delete" })} isDangerous>
          Delete …
        </MenuItem>
      </ActionMenu>
    </>
  );
}

function Badges({ topic }: { readonly topic: TopicSummary }): ReactNode {
  const partitions = topic.attributes?.partitions ?? 1;
  return (
    <>
      {isFifoQueueName(topic.name) && <span className="tag">FIFO</span>}
      {partitions > 1 && <span className="tag">{partitions} partitions</span>}
      {topic.isRepartitioning && <span className="tag">earlier partitions are draining</span>}
    </>
  );
}

interface TotalsProps {
  readonly counts: TopicCounts | undefined;
  readonly subscribers: SubscriberStats | undefined;
}

function Totals({ counts, subscribers }: TotalsProps): ReactNode {
  if (counts === undefined) {
    const title = "The topic or one of its partitions is unavailable";
    const advice = "Its counts are unknown meanwhile. Check the nodes of the cluster.";
    return (
      <Notices findings={[{ severity: "warning", title, advice, route: { page: "cluster" } }]} />
    );
  }
  const { backlog, oldestAgeMs, lastDroppedAtMs: droppedAt } = counts;
  const figures = [
    ["Published", counts.published, `${rate(counts.publishedPerSecond)} per second`],
    ["Copies delivered", counts.delivered, `${rate(counts.deliveredPerSecond)} per second`],
    ["Backlog", backlog, backlog > 0n && `oldest ${duration(Number(oldestAgeMs))}`],
    [
      "Undeliverable",
      counts.deadLettered + counts.dropped,
      droppedAt !== undefined &&
        `${shortCount(Number(counts.dropped))} dropped, last ${age(Date.now() - Number(droppedAt))} ago`,
    ],
  ] as const;
  return (
    <section className="panel" aria-label="Statistics">
      <dl className="figures">
        {figures.map(([name, total, note]) => (
          <Stat key={name} name={name} note={note}>
            {shortCount(Number(total))}
          </Stat>
        ))}
        <Stat
          name="Dead letters"
          note={subscribers !== undefined && `across ${plural(subscribers.size, "queue")}`}
        >
          {subscribers === undefined
            ? "–"
            : formatBound(sumOf([...subscribers.values()]), shortCount)}
        </Stat>
      </dl>
    </section>
  );
}
