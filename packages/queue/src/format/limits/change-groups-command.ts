/**
 * The command that pauses or resumes message groups, or changes their own limits. Group 0 merges it into the queue's
 * attributes, so a change affects only the groups and the parts of a limit that it names. It needs feature level 11.
 *
 *     changeGroups  u16 count · count × (group id · key · u8 action · [u8 parts · limit])
 */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { COMMAND, type QueueCommand } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import { GROUP_OVERRIDES_MAX, PAUSED_GROUPS_MAX } from "../limits.ts";
import { type QueueAttributes, withJobs } from "../queues/attributes.ts";
import {
  changeJobAttributes,
  decodeLimit,
  decodeNamedGroup,
  encodeLimit,
  encodeNamedGroup,
  type Limit,
  type NamedGroup,
  type Rate,
} from "../queues/job-attributes.ts";

/** The parts of a group's own limit that a change names. An absent part stays as it currently is for the group. */
export interface LimitParts {
  /** 0 removes the part. */
  readonly inFlight?: number | undefined;
  /** Null removes the part. */
  readonly rate?: Rate | null | undefined;
}

/** One change of one message group. After `resetLimit`, the queue's `groupLimit` applies to the group again. */
export type GroupChange = NamedGroup &
  (
    | { readonly action: "pause" | "resume" | "resetLimit" }
    | ({ readonly action: "setLimit" } & LimitParts)
  );

/** For group 0: applies 1 to `GROUP_OVERRIDES_MAX` changes in their order, or none of them. */
export interface ChangeGroupsCommand extends QueueCommand {
  readonly changes: readonly GroupChange[];
}

/** The actions in the order of their stored numbers. */
const ACTIONS = ["pause", "resume", "resetLimit", "setLimit"] as const;
const HAS_IN_FLIGHT = 1;
const HAS_RATE = 2;

/** Appends a `changeGroups`. */
export function encodeChangeGroups(writer: ByteWriter, command: ChangeGroupsCommand): void {
  const start = begin(writer, COMMAND.changeGroups, command.requestId, command.queueId);
  writer.u16(command.changes.length);
  for (const change of command.changes) {
    encodeNamedGroup(writer, change);
    writer.u8(ACTIONS.indexOf(change.action));
    if (change.action !== "setLimit") continue;
    const { inFlight, rate } = change;
    writer.u8((inFlight === undefined ? 0 : HAS_IN_FLIGHT) | (rate === undefined ? 0 : HAS_RATE));
    encodeLimit(writer, { inFlight: inFlight ?? 0, rate: rate ?? undefined });
  }
  end(writer, start);
}

/** Reads the fields of a `changeGroups`. Malformed fields fail the reader. */
export function readChangeGroups(reader: ByteReader): readonly GroupChange[] {
  const count = reader.u16();
  if (count === 0 || count > GROUP_OVERRIDES_MAX) reader.fail();
  return Array.from({ length: reader.ok ? count : 0 }, () => readChange(reader));
}

function readChange(reader: ByteReader): GroupChange {
  const named = decodeNamedGroup(reader);
  const action = ACTIONS[reader.u8()];
  if (action === undefined) reader.fail();
  if (action !== "setLimit") return { ...named, action: action ?? "resume" };
  const parts = reader.u8();
  if (parts > (HAS_IN_FLIGHT | HAS_RATE)) reader.fail();
  const { inFlight, rate = null } = decodeLimit(reader);
  return {
    ...named,
    action,
    ...((parts & HAS_IN_FLIGHT) !== 0 && { inFlight }),
    ...((parts & HAS_RATE) !== 0 && { rate }),
  };
}

/** Returns `attributes` with the changes merged in, or undefined if too many groups would be paused or limited. */
export function changeGroups(
  attributes: QueueAttributes,
  changes: readonly GroupChange[],
): QueueAttributes | undefined {
  const { jobs } = attributes;
  const paused = new Map(jobs?.pausedGroups?.map((each) => [each.group, each]));
  const overrides = new Map(jobs?.groupOverrides?.map((each) => [each.group, each]));
  for (const change of changes) {
    const { group, key } = change;
    if (change.action === "setLimit") {
      const limit = withParts(overrides.get(group)?.limit ?? jobs?.groupLimit, change);
      overrides.set(group, { group, key, limit });
    } else if (change.action === "pause") paused.set(group, { group, key });
    else (change.action === "resume" ? paused : overrides).delete(group);
  }
  if (paused.size > PAUSED_GROUPS_MAX || overrides.size > GROUP_OVERRIDES_MAX) return undefined;
  const lists = { pausedGroups: sorted(paused), groupOverrides: sorted(overrides) };
  return withJobs(attributes, changeJobAttributes(jobs, lists));
}

/** Whether any of the changes concerns a limit, which users see as a change of the queue's attributes. */
export function changesLimits(changes: readonly GroupChange[]): boolean {
  return changes.some(({ action }) => action === "setLimit" || action === "resetLimit");
}

function withParts(current: Limit | undefined, { inFlight, rate }: LimitParts): Limit {
  return {
    inFlight: inFlight ?? current?.inFlight ?? 0,
    rate: rate === undefined ? current?.rate : (rate ?? undefined),
  };
}

/** The order of the group ids is also the order in which a `setQueue` lists overrides. */
function sorted<Entry extends NamedGroup>(entries: ReadonlyMap<string, Entry>): readonly Entry[] {
  return [...entries.values()].sort((one, other) => (one.group < other.group ? -1 : 1));
}
