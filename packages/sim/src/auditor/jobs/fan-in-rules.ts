/** The reference implementation of how a parent waits, gains places, receives reports, and is closed or released. */
import type { Address, ClaimOutcome } from "../../history/event.ts";
import { type Message, type Moment, waitingParentOf } from "../model.ts";
import { type AuditedOutcome, done } from "../outcome.ts";
import type { Rules } from "../rules.ts";
import type { FanInOptions, ParentCommand, ReportCommand } from "./fan-in-commands.ts";
import { isComplete, type Parent, type PlaceMark, Places } from "./fan-in-model.ts";
import { PLAIN_JOB } from "./job-model.ts";
import { restartRetention } from "./job-rules.ts";

const PLACES_MAX = 100_000;

/** Makes a new message wait for its children. A parent without children is due at once. */
export function startWaiting(
  rules: Rules,
  message: Message,
  { children: total = 0, allowsFailures = false }: FanInOptions,
  at: Moment,
): void {
  const { id, body, queue, sequence } = message;
  const places = new Places();
  const progress = [{ index: at.index, counts: places.count(total) }];
  const sent = { id, body, sentTotal: total, allowsFailures };
  queue.jobs.parents.set(sequence, { total, claims: [], places, progress, refusals: 0, ...sent });
  if (total > 0) rules.jobs.putDue(message, Number.POSITIVE_INFINITY, at);
  else releaseParent(rules, message, { how: "released", dueAt: at.now }, at);
}

/** Turns a waiting parent into an ordinary message, whose retention and time to live count from when it is due. */
export function releaseParent(
  rules: Rules,
  message: Message,
  { how, dueAt }: { readonly how: "released" | "forced"; readonly dueAt: number },
  at: Moment,
): void {
  const parent = waitingParentOf(message);
  if (parent !== undefined) parent.end = { how, index: at.index };
  restartRetention(message, dueAt);
  rules.jobs.putFirstDue(message, dueAt, at);
}

/** Executes a command of fan-in. It applies the blocks of a report one by one, and records them for the checkers. */
export function executeFanIn(
  rules: Rules,
  command: ParentCommand | ReportCommand,
  at: Moment,
): AuditedOutcome {
  if (command.kind === "parents") return changeParents(rules, command, at);
  rules.reports.push({ index: at.index, ...command });
  for (const block of command.kind === "reportChildren" ? command.blocks : [])
    receiveBlock(rules, block, at);
  return done(true);
}

/** A block for a parent that is closed or no longer waits is dropped. */
function receiveBlock(rules: Rules, marks: readonly PlaceMark[], at: Moment): void {
  const address = marks[0]?.place;
  const message = address && messageAt(rules, address);
  const parent = message && waitingParentOf(message);
  if (message === undefined || parent === undefined) return;
  if (parent.closedAt !== undefined) {
    parent.droppedReport = true;
    return;
  }
  for (const { place, state } of marks) parent.places.raise(place.index, state);
  const counts = parent.places.count(parent.total);
  parent.progress.push({ index: at.index, counts });
  rules.touched.add(message.queue);
  if (isComplete(counts, parent.allowsFailures))
    releaseParent(rules, message, { how: "released", dueAt: at.now }, at);
}

/** These commands have no request id, so the checkers find their outcomes in the records of their parents. */
function changeParents(rules: Rules, command: ParentCommand, at: Moment): AuditedOutcome {
  if (command.step === "closeParents") {
    for (const address of command.parents) {
      const message = messageAt(rules, address);
      const parent = message && waitingParentOf(message);
      if (parent !== undefined) parent.closedAt ??= at.index;
    }
    return done(true);
  }
  const { parent: address, fingerprint } = command;
  const queue = address.group === rules.group ? rules.queues.get(address.queue) : undefined;
  const parent = queue?.jobs.parents.get(address.sequence);
  if (queue === undefined || parent === undefined) return done(false);
  const outcome = outcomeOfClaim(parent, fingerprint);
  parent.claims.push({ fingerprint, outcome, index: at.index });
  const message = queue.live.get(address.sequence);
  if (outcome.result !== "added" || message === undefined) return done(false);
  parent.total += 1;
  parent.progress.push({ index: at.index, counts: parent.places.count(parent.total) });
  message.job = { ...(message.job ?? PLAIN_JOB), children: parent.total };
  rules.touched.add(queue);
  return done(true);
}

function outcomeOfClaim(parent: Parent, fingerprint: string): ClaimOutcome {
  if (parent.end !== undefined) return { result: "not-waiting" };
  if (parent.closedAt !== undefined) return { result: "closed" };
  const earlier = parent.claims.find((each) => each.fingerprint === fingerprint)?.outcome.place;
  if (earlier !== undefined) {
    const { index } = earlier;
    return { result: "found", place: { index, state: parent.places.stateOf(index) } };
  }
  if (parent.total === PLACES_MAX) return { result: "full" };
  return { result: "added", place: { index: parent.total, state: "pending" } };
}

function messageAt(rules: Rules, { group, queue, sequence }: Address): Message | undefined {
  return group === rules.group ? rules.queues.get(queue)?.live.get(sequence) : undefined;
}
