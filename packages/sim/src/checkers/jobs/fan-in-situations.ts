/**
 * Recognises the situations in which fan-in is most likely to go wrong. A campaign counts the runs in which each
 * occurs, because passing seeds prove nothing about a situation that they never reach.
 */
import type { Auditor } from "../../auditor/auditor.ts";
import { BLOCK_PLACES } from "../../auditor/jobs/fan-in-commands.ts";
import type { Ending, Parent } from "../../auditor/jobs/fan-in-model.ts";
import type { Message, Queue } from "../../auditor/model.ts";
import type { GroupAudit } from "../observed-groups.ts";

/** What the models of all groups have recorded. */
interface Run {
  readonly auditors: readonly Auditor[];
  readonly parents: readonly (Parent & { readonly queue: Queue })[];
  readonly endings: readonly (Ending & { readonly queue: Queue; readonly group: number })[];
  readonly messages: readonly Message[];
}

type Situation = (run: Run) => boolean;

const CAUSES = ["dead-lettered", "cancelled", "expired", "replaced", "purged", "deleted"];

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
};

/** The names of all situations. */
export const FAN_IN_SITUATION_NAMES: readonly string[] = Object.keys(SITUATIONS);

/** Returns the names of the situations that occurred in a run. */
export function fanInSituations(audits: Iterable<GroupAudit>): string[] {
  const auditors = [...audits].map(({ auditor }) => auditor);
  const queues = auditors.flatMap(({ allQueues, rules: { group } }) =>
    [...allQueues.values()].map((queue) => ({ queue, group })),
  );
  const run = {
    auditors,
    parents: queues.flatMap(({ queue }) =>
      [...queue.jobs.parents.values()].map((parent) => ({ queue, ...parent })),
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
