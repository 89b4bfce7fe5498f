/**
 * Recognises the rare situations in which a fan-out is most likely to go wrong. A campaign counts the runs in which
 * each occurs, because passing seeds prove nothing about a situation that they never reach. Names that start with the
 * same number are forms of one situation.
 */
import type { Cause, Copy } from "../../auditor/topics/topic-model.ts";
import type { SimCluster } from "../../cluster/cluster.ts";
import { FAN_OUT_STEPS } from "../../faults/fault.ts";
import { isFollowedByFailover, type LoggedStep, loggedSteps } from "./logged-steps.ts";
import { hasPartlyReleasedBody, type Observation } from "./situation-probe.ts";
import type { TopicFacts } from "./topic-facts.ts";

interface Run {
  readonly facts: TopicFacts;
  readonly cluster: SimCluster;
  readonly steps: readonly LoggedStep[];
  readonly seen: ReadonlySet<Observation>;
}

type Situation = (run: Run) => boolean;

const FAILOVERS = FAN_OUT_STEPS.flatMap((name) =>
  (["source", "target"] as const).map((side): [string, Situation] => [
    `1. the leader of the ${side} fails after ${name}`,
    ({ facts, steps }) =>
      steps.some((step) => step.command.step === name && isFollowedByFailover(facts, step, side)),
  ]),
);

const SITUATIONS: Readonly<Record<string, Situation>> = {
  ...Object.fromEntries(FAILOVERS),
  "1. a shipment reappears": hasRepeatedShipment,
  "2. a publish is retried across a failover and a change of its matches": hasChangedRetry,
  "3. a publish has outdated subscriptions": (run) => stalePublishes(run).length > 0,
  "3. a publish has outdated subscriptions and no match": (run) =>
    stalePublishes(run).some((step) => matchesOf(step) === ""),
  "4. the courier's catalogue lacks a queue": ({ seen }) => seen.has("stale-queue"),
  "4. the courier's catalogue lacks a permission": ({ seen }) => seen.has("stale-policy"),
  "5. a local queue regains room while its lane is not empty": regainsRoom,
  "6. a full lane overflows while another delivers": ({ facts }) =>
    diverted(facts, "overflow", false).some(({ publication }) =>
      publication.copies.some(({ state }) => state === "delivered"),
    ),
  "6. a lane throttles publishes while another is empty": throttlesAlone,
  "7. a dead-letter queue is missing": ({ facts }) =>
    diverted(facts, "target-gone", true).length > 0,
  "7. a dead-letter queue is full": ({ facts }) =>
    [...facts.offers.values()]
      .flat()
      .some((each) => each.isDeadLetter && each.result === "queue-full"),
  "7. a dead-letter queue is itself a subscriber": ({ facts }) =>
    facts.publications.some(({ copies }) => {
      const arrivals = copies.flatMap((copy) => facts.arrivalsOf(copy));
      return hasRepeats(arrivals.map(({ message }) => message.queue.publicId));
    }),
  "8. a FIFO topic is repartitioned with copies in flight": ({ facts }) =>
    facts.copies.some((copy) => wasSealedUnder(facts, copy, copy.publication.topic.queue.publicId)),
  "8. a FIFO queue is repartitioned with copies in flight": ({ facts }) =>
    facts.copies.some((copy) =>
      wasSealedUnder(facts, copy, facts.arrivalsOf(copy)[0]?.message.queue.publicId),
    ),
  "9. a topic is deleted and recreated with a backlog": recreatesWithBacklog,
  "10. a partly released body is loaded from a checkpoint or snapshot": ({ seen }) =>
    seen.has("shared-body-reloaded"),
  "10. a disk is corrupted beside a partly released body": ({ facts, cluster }) =>
    timesOf(cluster, / (flip|cut|zero|misdirect) in /).some((atMs) =>
      [...facts.audits.values()].some(({ auditor, log }) =>
        hasPartlyReleasedBody(auditor, log.indexBefore(atMs)),
      ),
    ),
  "11. one deduplication id arrives twice in a shipment": repeatsDeduplicationId,
  "12. a backup with waiting copies is taken for a restore": ({ facts, cluster }) =>
    cluster.backups.some(({ indexes, contents }) =>
      facts.copies.some(({ publication, leftAt }) => {
        const index = indexes.get(facts.groupOf(publication)) ?? 0;
        return contents !== undefined && publication.index <= index && index < leftAt;
      }),
    ),
  "12. a disk is full while copies wait": ({ seen }) => seen.has("full-disk"),
  "12. a copy reaches a queue from before the upgrade": reachesOlderQueue,
  "13. the excess of a kept lane goes to a managed queue": ({ facts }) =>
    diverted(facts, "full", false).some((copy) =>
      facts.arrivalsOf(copy).some(({ message }) => message.source !== 0),
    ),
  "13. a full lane that is kept throttles publishes": throttlesWhileFull,
  "13. a kept copy waits until its queue is recreated": ({ facts }) =>
    facts.copies.some((copy) => {
      const [arrival] = facts.arrivalsOf(copy);
      const atMs = facts.timeOf(copy.publication);
      return (
        copy.isKept &&
        arrival?.isDeadLetter === false &&
        facts.hadTarget({ copy, isDeadLetter: false }, [atMs, atMs], ({ queue }) => !queue)
      );
    }),
};

/** The names of all situations. */
export const SITUATION_NAMES: readonly string[] = Object.keys(SITUATIONS);

/** Returns the names of the situations that occurred in a run. */
export function situationsIn(
  facts: TopicFacts,
  cluster: SimCluster,
  seen: ReadonlySet<Observation>,
): string[] {
  const run = { facts, cluster, seen, steps: loggedSteps(facts) };
  return SITUATION_NAMES.filter((name) => SITUATIONS[name]?.(run));
}

function hasRepeatedShipment({ steps }: Run): boolean {
  return hasRepeats(
    steps.flatMap(({ command, group }) =>
      command.step === "deliver" ? `${command.group} ${group} ${command.number}` : [],
    ),
  );
}

function hasChangedRetry({ facts, steps }: Run): boolean {
  const publishes = steps.filter(({ command }) => command.step === "publish");
  return publishes.some(
    (first) =>
      outcomeOf(facts, first) === "sent" &&
      publishes.some(
        (retry) =>
          retry.command.requestKey === first.command.requestKey &&
          retry.term > first.term &&
          matchesOf(retry) !== matchesOf(first),
      ),
  );
}

function stalePublishes({ facts, steps }: Run): LoggedStep[] {
  return steps.filter((step) => outcomeOf(facts, step) === "not-as-expected");
}

function regainsRoom({ facts }: Run): boolean {
  const refused = facts.copies.filter(({ results }) => results.includes("queue-full"));
  return refused.some((copy) => {
    const [arrival] = facts.arrivalsOf(copy);
    if (arrival?.group !== facts.groupOf(copy.publication)) return false;
    return facts.copies.some(
      (later) =>
        later.lane === copy.lane &&
        later.publication.index > copy.publication.index &&
        isWaitingAt(facts, later, arrival.atMs),
    );
  });
}

function throttlesAlone({ facts, steps }: Run): boolean {
  return steps.some((step) => {
    const { command, atMs } = step;
    if (command.step !== "publish" || outcomeOf(facts, step) !== "queue-full") return false;
    const waiting = facts.copies.filter((copy) => isWaitingAt(facts, copy, atMs));
    const matches = command.messages.flatMap((message) => message.matches);
    return matches.some(({ id }) => waiting.every(({ subscription }) => subscription !== id));
  });
}

function throttlesWhileFull({ facts, steps }: Run): boolean {
  const refused = facts.copies.filter((copy) => copy.isKept && copy.results.includes("queue-full"));
  return steps.some(
    (step) =>
      outcomeOf(facts, step) === "queue-full" &&
      refused.some((copy) => isWaitingAt(facts, copy, step.atMs)),
  );
}

/** Whether a FIFO partition of this topic or queue was sealed while the copy waited. */
function wasSealedUnder(facts: TopicFacts, copy: Copy, id: number | undefined): boolean {
  return [...facts.audits.values()].some(({ auditor, log }) =>
    [...auditor.allQueues.values()].some(
      ({ publicId, fifo, sealedAt }) =>
        publicId === id && fifo !== undefined && isWaitingAt(facts, copy, log.timeOf(sealedAt)),
    ),
  );
}

function recreatesWithBacklog({ facts }: Run): boolean {
  const { auditor, log } = facts.metadata;
  return [...auditor.catalogue.changes].some(([name, changes]) => {
    const deleted = auditor.subscriptions.deletedAs(name);
    return facts.copies.some(
      (copy) =>
        deleted.includes(copy.publication.topic.queue.publicId) &&
        changes.some(({ index }) => isWaitingAt(facts, copy, log.timeOf(index))),
    );
  });
}

function repeatsDeduplicationId({ facts }: Run): boolean {
  const keys = facts.copies.flatMap((copy) =>
    facts
      .arrivalsOf(copy)
      .filter(({ message, isDeadLetter }) => message.queue.fifo?.scope === "queue" && !isDeadLetter)
      .map(
        ({ message }) => `${message.queue.id} ${message.entry} ${copy.publication.deduplicationId}`,
      ),
  );
  return hasRepeats(keys);
}

/** A cluster that starts below feature level 3 gets its first layout from the upgrade. */
function reachesOlderQueue({ facts, cluster }: Run): boolean {
  const { auditor, log } = facts.metadata;
  const [upgradedMs = 0] = timesOf(cluster, / layout \d+: /);
  return auditor.topics.offers.some(
    ({ message }) => log.timeOf(message?.queue.states[0]?.index ?? 0) < upgradedMs,
  );
}

function diverted({ copies }: TopicFacts, cause: Cause, isFromDeadLetterLane: boolean): Copy[] {
  return copies.filter(({ diversions }) =>
    diversions.some(
      (each) => each.cause === cause && each.isFromDeadLetterLane === isFromDeadLetterLane,
    ),
  );
}

function isWaitingAt(facts: TopicFacts, { publication, leftAt }: Copy, atMs: number): boolean {
  return facts.timeOf(publication) <= atMs && atMs < facts.timeOf(publication, leftAt);
}

/** Returns the kind of a publish's outcome, or the reason of its rejection. Publishes to partitions are not found. */
function outcomeOf(facts: TopicFacts, { command, group, index }: LoggedStep): string | undefined {
  const executions = facts.auditOf(group).auditor.executions.get(command.requestKey ?? "");
  const outcome = executions?.find((each) => each.index === index)?.outcome;
  return outcome?.kind === "rejected" ? outcome.reason : outcome?.kind;
}

function matchesOf({ command }: LoggedStep): string {
  if (command.step !== "publish") return "";
  return command.messages.flatMap(({ matches }) => matches.map(({ id }) => id)).join(" ");
}

/** Returns the times of the lines in the trace that match. */
function timesOf({ trace }: SimCluster, pattern: RegExp): number[] {
  return trace.filter((line) => pattern.test(line)).map((line) => Number.parseFloat(line));
}

function hasRepeats(items: readonly unknown[]): boolean {
  return new Set(items).size < items.length;
}
