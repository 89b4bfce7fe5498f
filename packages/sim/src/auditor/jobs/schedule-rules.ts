/** The reference implementation of the commands of schedules. `schedule-ticks` checks the ticks that leaders propose. */
import type { Moment, Queue } from "../model.ts";
import { type AuditedOutcome, jobOutcome, rejected } from "../outcome.ts";
import type { ScheduleCommand, ScheduleDefinition } from "./job-commands.ts";
import type { Schedule } from "./job-model.ts";
import type { JobStore } from "./job-store.ts";

type Step<Name> = Extract<ScheduleCommand, { readonly step: Name }>;

/** Executes a command that manages or fires a schedule. */
export function executeSchedule(
  queue: Queue,
  command: ScheduleCommand,
  at: Moment & { readonly wallMs: number },
  store: JobStore,
): AuditedOutcome {
  const { schedules, ticks } = queue.jobs;
  const { name } = command;
  const known = schedules.get(name);
  if (command.step === "putSchedule") return put(queue, known, command, at);
  if (known === undefined) return jobOutcome("gone");
  if (command.step === "changeSchedule") return change(queue, known, command, at);
  const { definition, createdAt, lastSent } = known;
  const isManual = command.mode === "manual";
  const isNext = !known.isPaused && command.tickMs === known.nextTickMs;
  if (command.version !== known.version || !(isManual || isNext))
    return rejected("not-as-expected");
  const isFull = store.exceedsLength(queue, [definition.options]);
  if (isManual && isFull) return rejected("queue-full");
  const isLastPresent = [...queue.live.values()].some(
    ({ id, state, isMoved }) => id === lastSent && state !== "outbox" && !isMoved,
  );
  const isSkipped = isFull || (!isManual && definition.skipsOverlap && isLastPresent);
  const message = isSkipped ? undefined : command.message;
  const sent = message && store.store(queue, { ...definition.options, ...message }, at);
  const nextTickMs = isManual ? known.nextTickMs : command.nextMs;
  schedules.set(name, { ...known, nextTickMs, lastSent: sent ?? lastSent });
  ticks.push({ definition, createdAt, sent, index: at.index, wallMs: at.wallMs, ...command });
  return sent === undefined ? jobOutcome("skipped") : jobOutcome("sent", [sent]);
}

function put(
  { jobs }: Queue,
  known: Schedule | undefined,
  { name, onlyIfMissing, definition }: Step<"putSchedule">,
  at: Moment,
): AuditedOutcome {
  if (known !== undefined && (onlyIfMissing || known.definition.encoded === definition.encoded))
    return jobOutcome("unchanged");
  const keepsTick = known !== undefined && hasSameTiming(known.definition, definition);
  const nextTickMs = keepsTick ? known.nextTickMs : 0;
  const before = known ?? { createdAt: at.index, isPaused: false, lastSent: undefined };
  jobs.schedules.set(name, { ...before, definition, nextTickMs, version: at.index });
  return jobOutcome(known === undefined ? "created" : "updated");
}

function hasSameTiming(a: ScheduleDefinition, b: ScheduleDefinition): boolean {
  return a.cron === b.cron && a.everyMs === b.everyMs && a.timeZone === b.timeZone;
}

function change(
  { jobs }: Queue,
  known: Schedule,
  { name, action }: Step<"changeSchedule">,
  at: Moment,
): AuditedOutcome {
  const isPaused = action === "pause";
  if (action === "delete") jobs.schedules.delete(name);
  else if (known.isPaused === isPaused) return jobOutcome("unchanged");
  else jobs.schedules.set(name, { ...known, isPaused, nextTickMs: 0, version: at.index });
  return jobOutcome("updated");
}
