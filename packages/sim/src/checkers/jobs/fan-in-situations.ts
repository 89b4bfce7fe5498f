/**
 * Recognises the situations in which fan-in is most likely to go wrong. A campaign counts the runs in which each
 * occurs, because passing seeds prove nothing about a situation that they never reach.
 */
import type { Auditor } from "../../auditor/auditor.ts";
import { BLOCK_PLACES } from "../../auditor/jobs/fan-in-commands.ts";
import type { Claim, Ending, Parent } from "../../auditor/jobs/fan-in-model.ts";
import type { ScanRecord } from "../../auditor/jobs/job-model.ts";
import type { Message, Queue } from "../../auditor/model.ts";
import type { GroupAudit } from "../observed-groups.ts";

/** What the models of all groups have recorded. */
interface Run {
  readonly auditors: readonly Auditor[];
  readonly queues: readonly Queue[];
  readonly parents: readonly (Parent & { readonly queue: Queue; readonly auditor: Auditor })[];
  readonly endings: readonly (Ending & { readonly queue: Queue; readonly group: number })[];
  readonly messages: readonly Message[];
}

type Situation = (run: Run) => boolean;

/** The number of claims that the state machine stores in one record. */
const BLOCK_CLAIMS = 32;
const CAUSES = ["dead-lettered", "cancelled", "expired", "replaced", "purged", "deleted"];

/** The situations of claims, closed parents, cancellations by place and repairs. */
const FLOW_SITUATIONS: Readonly<Record<string, Situation>> = {
  "a parent is released with a claimed place": hasReleased(hasClaimedPlace),
  "a parent waits only for claimed places": hasParent(({ sentTotal, progress }) =>
    progress.some(({ counts }) => counts.total > sentTotal && counts.done === sentTotal),
  ),
  "a nested parent gets a claimed place": ({ parents, endings }) =>
    parents.filter(hasClaimedPlace).some(({ body }) => endings.some((each) => each.body === body)),
  "a parent with claims is forced": hasParent(
    (parent) => hasClaimedPlace(parent) && parent.end?.how === "forced",
  ),
  "a parent with claims is removed": hasParent(
    (parent) => hasClaimedPlace(parent) && parent.end?.how === "removed",
  ),
  "a parent has several blocks of claims": hasParent(
    ({ total, sentTotal }) => total - sentTotal > BLOCK_CLAIMS,
  ),
  "a claim starts a block of places": hasClaim(
    ({ outcome }) => outcome.result === "added" && outcome.place?.index === 2 * BLOCK_PLACES,
  ),
  ...Object.fromEntries(
    ["pending", "failed", "done"].map((state) => [
      `a repeated claim finds a ${state} place`,
      hasClaim(({ outcome }) => outcome.result === "found" && outcome.place?.state === state),
    ]),
  ),
  "a claim is repeated after a failover": hasParent(({ claims, auditor }) =>
    claims.some(({ fingerprint, outcome, index }) => {
      const first = claims.find((each) => each.fingerprint === fingerprint)?.index ?? index;
      return outcome.result === "found" && auditor.at(first)?.term !== auditor.at(index)?.term;
    }),
  ),
  "a claim finds its parent closed": hasClaim(({ outcome }) => outcome.result === "closed"),
  "a claim finds its parent full": hasClaim(({ outcome }) => outcome.result === "full"),
  "a claim finds no waiting parent": hasClaim(({ outcome }) => outcome.result === "not-waiting"),
  "a parent in a partition gets a claimed place": hasParent(
    (parent) => hasClaimedPlace(parent) && parent.queue.id !== parent.queue.publicId,
  ),
  "a report reaches a closed parent": hasParent(({ droppedReport }) => droppedReport === true),
  "a closed parent refuses to be forced": hasParent(({ resistedForce }) => resistedForce === true),
  "a scan by place cancels a running child": hasPlaceScan(({ leases }) => leases > 0),
  "a scan by place cancels a parent": hasPlaceScan(({ matches }) =>
    matches.some(({ job }) => job?.children !== undefined),
  ),
  "a scan by place names several parents": hasPlaceScan(
    ({ step, cancelled }) => step.parents.flat().length > 1 && cancelled > 0,
  ),
  "a scan by place cancels a dead letter": hasPlaceScan(({ matches }) =>
    matches.some(({ source }) => source !== 0),
  ),
  "a repair finds its slot occupied": ({ queues }) =>
    queues.some(({ jobs }) => jobs.refusedRepairs > 0),
};

const SITUATIONS: Readonly<Record<string, Situation>> = {
  "a parent is released by its children": hasReleased(({ total }) => total > 0),
  "a parent without children is released": hasReleased(({ total }) => total === 0),
  "a parent with several blocks is released": hasReleased(({ total }) => total > BLOCK_PLACES),
  "a parent is released with failures": hasReleased((parent) => failedOf(parent) > 0),
  "a parent is released in a partition": hasReleased(({ queue }) => queue.id !== queue.publicId),
  "a parent is released in a sealed partition": hasReleased(
    ({ queue, end }) => queue.isSealed && queue.sealedAt < (end?.index ?? 0),
  ),
  "a parent is released after a failed place became done": hasReleased((parent) =>
    parent.progress.some(({ counts }) => counts.failed > failedOf(parent)),
  ),
  "a parent is forced": hasParent(({ end }) => end?.how === "forced"),
  "a reschedule of a parent is refused": hasParent(({ refusals }) => refusals > 0),
  "a waiting parent is removed": hasParent(({ end }) => end?.how === "removed"),
  "a parent has more than 100 failed places": hasParent((parent) => failedOf(parent) > 100),
  "a released parent becomes a dead letter": hasMessage(
    ({ job, source }) => job?.children !== undefined && source !== 0,
  ),
  "a nested parent is done": ({ parents, endings }) =>
    endings.some(
      ({ state, body }) => state === "done" && parents.some((each) => each.body === body),
    ),
  "a child ends in its parent's group": hasEnding(({ place, group }) => place.group === group),
  "a child ends in another group": hasEnding(({ place, group }) => place.group !== group),
  "a child ends in a FIFO queue": hasEnding(({ queue }) => queue.fifo !== undefined),
  "a child ends in a partition": hasEnding(({ queue }) => queue.id !== queue.publicId),
  ...Object.fromEntries(
    CAUSES.map((cause) => [`a child is ${cause}`, hasEnding((each) => each.cause === cause)]),
  ),
  "a child is moved": hasHolder(
    ({ fate, source, body }) => fate === "moved" && source === 0 && !isHeir(body),
  ),
  "a dead child is redriven and done": ({ endings }) =>
    endings.some(
      ({ cause, body }) =>
        cause === "dead-lettered" &&
        endings.some((each) => each.body === body && each.state === "done"),
    ),
  "a place is done twice": ({ endings }) => {
    const done = endings.filter(({ state }) => state === "done");
    return new Set(done.map(({ place }) => Object.values(place).join())).size < done.length;
  },
  "an heir is done": hasEnding(({ body, state }) => isHeir(body) && state === "done"),
  "an heir crosses groups": hasHolder(
    ({ body, isFromOtherGroup }) => isHeir(body) && isFromOtherGroup,
  ),
  "an heir is undeliverable": hasHolder(
    ({ fate, departures }) => fate === "deleted" && departures[0]?.purpose === "follow-up",
  ),
  "a report is repeated": ({ auditors }) => {
    const reports = auditors.flatMap(({ rules }) => rules.reports);
    const marks = (kind: string): number =>
      reports.flatMap((each) => (each.kind === kind ? each.blocks.flat() : [])).length;
    return marks("reportChildren") > marks("clearReports");
  },
  ...FLOW_SITUATIONS,
};

/** The names of the situations that need feature level 11. */
export const FLOW_SITUATION_NAMES: readonly string[] = Object.keys(FLOW_SITUATIONS);

/** The names of all situations. */
export const FAN_IN_SITUATION_NAMES: readonly string[] = Object.keys(SITUATIONS);

/** Returns the names of the situations that occurred in a run. */
export function fanInSituations(audits: Iterable<GroupAudit>): string[] {
  const auditors = [...audits].map(({ auditor }) => auditor);
  const queues = auditors.flatMap((auditor) =>
    [...auditor.allQueues.values()].map((queue) => ({
      queue,
      auditor,
      group: auditor.rules.group,
    })),
  );
  const run = {
    auditors,
    queues: queues.map(({ queue }) => queue),
    parents: queues.flatMap(({ queue, auditor }) =>
      [...queue.jobs.parents.values()].map((parent) => ({ queue, auditor, ...parent })),
    ),
    endings: queues.flatMap((where) =>
      where.queue.jobs.endings.map((each) => ({ ...where, ...each })),
    ),
    messages: auditors.flatMap(({ rules }) => rules.messages),
  };
  return FAN_IN_SITUATION_NAMES.filter((name) => SITUATIONS[name]?.(run));
}

function hasParent(test: (parent: Run["parents"][number]) => boolean): Situation {
  return ({ parents }) => parents.some(test);
}

function hasReleased(test: (parent: Run["parents"][number]) => boolean): Situation {
  return hasParent((parent) => parent.end?.how === "released" && test(parent));
}

function hasClaim(test: (claim: Claim) => boolean): Situation {
  return hasParent(({ claims }) => claims.some(test));
}

function hasClaimedPlace({ total, sentTotal }: Parent): boolean {
  return total > sentTotal;
}

function hasPlaceScan(test: (scan: ScanRecord) => boolean): Situation {
  return ({ queues }) =>
    queues.some(({ jobs }) =>
      jobs.scans.some((scan) => scan.step.parents.length > 0 && test(scan)),
    );
}

function hasEnding(test: (ending: Run["endings"][number]) => boolean): Situation {
  return ({ endings }) => endings.some(test);
}

function hasMessage(test: (message: Message) => boolean): Situation {
  return ({ messages }) => messages.some(test);
}

function hasHolder(test: (message: Message) => boolean): Situation {
  return hasMessage((message) => message.job?.place !== undefined && test(message));
}

function failedOf({ progress }: Parent): number {
  return progress.at(-1)?.counts.failed ?? 0;
}

/** The workload names each message after its origin. */
function isHeir(body: string): boolean {
  return body.startsWith("follow-up");
}
