/** The reference implementation of unique messages, which are stored only while their slot has no live message. */
import type { Message, Moment, Queue } from "../model.ts";
import type { SendOptions } from "./job-commands.ts";
import type { Job } from "./job-model.ts";
import { hasExpired, messagesInSlot } from "./job-rules.ts";

/** Returns the live message of which a new one would be a duplicate. */
export function occupantOf(queue: Queue, send: SendOptions, at: Moment): Message | undefined {
  const newest = send.isUnique ? messagesInSlot(queue, send.slot).at(-1) : undefined;
  if (newest === undefined || newest.job?.endsAs !== undefined) return undefined;
  return newest.state !== "leased" && hasExpired(newest, at) ? undefined : newest;
}

/** Makes an occupant keep its result for a duplicate, unless its current delivery did not request a result. */
export function shareResult(occupant: Message, { keepResultMs }: SendOptions): void {
  const { job, state } = occupant;
  if (job === undefined || (state === "leased" && !job.isUnique && job.keepResultMs === 0)) return;
  occupant.job = { ...job, keepResultMs: Math.max(job.keepResultMs, keepResultMs) };
}

/** Whether a moved message must stay in its source, because its slot is in use and one of the two is unique. */
export function collides(target: Queue, moved: Partial<Job> | undefined): boolean {
  const newest = messagesInSlot(target, moved?.movedSlot?.name ?? moved?.slot ?? "").at(-1);
  return newest !== undefined && (moved?.isUnique === true || newest.job?.isUnique === true);
}
