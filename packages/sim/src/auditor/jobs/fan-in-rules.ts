/** The reference implementation of how a parent waits, receives reports and is released. */
import { type Message, type Moment, waitingParentOf } from "../model.ts";
import { type AuditedOutcome, done } from "../outcome.ts";
import type { Rules } from "../rules.ts";
import type { FanInOptions, ReportCommand } from "./fan-in-commands.ts";
import { isComplete, type Parent, type PlaceMark, Places } from "./fan-in-model.ts";
import { restartRetention } from "./job-rules.ts";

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
  const parent: Parent = { id, body, total, allowsFailures, places, progress, refusals: 0 };
  queue.jobs.parents.set(sequence, parent);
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

/** Applies the blocks of a report one by one, and records the command for the checkers. */
export function executeReports(rules: Rules, command: ReportCommand, at: Moment): AuditedOutcome {
  rules.reports.push({ index: at.index, ...command });
  for (const block of command.kind === "reportChildren" ? command.blocks : [])
    receiveBlock(rules, block, at);
  return done(true);
}

/** A block for a parent that no longer waits is dropped. */
function receiveBlock(rules: Rules, marks: readonly PlaceMark[], at: Moment): void {
  const address = marks[0]?.place;
  if (address?.group !== rules.group) return;
  const message = rules.queues.get(address.queue)?.live.get(address.sequence);
  const parent = message && waitingParentOf(message);
  if (message === undefined || parent === undefined) return;
  for (const { place, state } of marks) parent.places.raise(place.index, state);
  const counts = parent.places.count(parent.total);
  parent.progress.push({ index: at.index, counts });
  rules.touched.add(message.queue);
  if (isComplete(counts, parent.allowsFailures))
    releaseParent(rules, message, { how: "released", dueAt: at.now }, at);
}
