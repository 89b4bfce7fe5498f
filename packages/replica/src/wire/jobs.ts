/** The wire formats of job control: schedules, results and counts. */
import type { Codec } from "@kqueuey/base";
import {
  blob,
  bool,
  copied,
  groupId,
  list,
  MALFORMED,
  mapped,
  nonZero,
  optional,
  struct,
  text,
  u8,
  u16,
  u32,
  u48,
} from "@kqueuey/base";
import {
  type ChildCounts,
  decodeScheduleDefinition,
  type JobCounts,
  type ParentPlaces,
  RESULT_STATUSES,
  type ResultView,
  type ScheduleView,
  sequence,
} from "@kqueuey/queue";
import { QUEUE_ID } from "./field-codecs.ts";
import { PLACE_STATES } from "./place-states.ts";

/** A schedule. Its definition is sent in the encoding of the Raft log. */
export const SCHEDULE: Codec<ScheduleView> = mapped(
  struct<Omit<ScheduleView, "definition" | "earlier" | "manualRunMs">>({
    queueId: QUEUE_ID,
    name: text,
    encodedDefinition: copied(blob),
    version: u48,
    isPaused: bool,
    fromMs: u48,
    nextTickMs: u48,
    lastTickMs: u48,
    lastSequence: u48,
  }),
  (schedule) => {
    const definition = decodeScheduleDefinition(schedule.encodedDefinition);
    return definition === undefined ? MALFORMED : { definition, ...schedule };
  },
  (schedule: ScheduleView) => schedule,
);

/** The counts of a parent. */
export const CHILD_COUNTS: Codec<ChildCounts> = struct<ChildCounts>({
  total: u32,
  done: u32,
  failed: u32,
  failedIndexes: list(u8, u32),
});

/** Added to the index of a result's status if its owner follows. */
const HAS_OWNER = 128;
/** Added as well if the counts of a parent and its optional address follow the other fields. */
const HAS_CHILDREN = 64;
/** Added as well if the places of a waiting parent come last. Only a leader at feature level 11 sends them. */
const HAS_PLACES = 32;
const PARENT_PLACES = struct<ParentPlaces>({
  isClosed: bool,
  allowFailures: bool,
  sentTotal: u32,
  states: PLACE_STATES,
});
const RESULT_FIELDS = struct<
  Omit<ResultView, "status" | "owner" | "children" | "waitingAt" | "places">
>({
  sequence: u48,
  keepsResult: bool,
  value: copied(blob),
  progress: text,
  failure: text,
});
const PARENT_ADDRESS = optional(
  struct<NonNullable<ResultView["waitingAt"]>>({
    group: mapped(u16, groupId, Number),
    queueId: QUEUE_ID,
    sequence: nonZero(u48, sequence),
  }),
);

/** The status or the result of a message. */
export const JOB_RESULT: Codec<ResultView> = {
  write: (writer, result) => {
    const { status, owner, children, places } = result;
    writer.u8(
      RESULT_STATUSES.indexOf(status) +
        (owner === undefined ? 0 : HAS_OWNER) +
        (children === undefined ? 0 : HAS_CHILDREN) +
        (places === undefined ? 0 : HAS_PLACES),
    );
    if (owner !== undefined) writer.text(owner);
    RESULT_FIELDS.write(writer, result);
    if (children === undefined) return;
    CHILD_COUNTS.write(writer, children);
    PARENT_ADDRESS.write(writer, result.waitingAt);
    if (places !== undefined) PARENT_PLACES.write(writer, places);
  },
  read: (reader) => {
    const first = reader.u8();
    const status = RESULT_STATUSES[first % HAS_PLACES];
    if (status === undefined || (first & (HAS_CHILDREN | HAS_PLACES)) === HAS_PLACES) reader.fail();
    const owner = first < HAS_OWNER ? {} : { owner: reader.text() };
    const fields = RESULT_FIELDS.read(reader);
    const result = status && fields && { status, ...fields, ...owner };
    if (result === undefined || (first & HAS_CHILDREN) === 0) return result;
    const children = CHILD_COUNTS.read(reader);
    const waitingAt = PARENT_ADDRESS.read(reader);
    const places = (first & HAS_PLACES) === 0 ? undefined : PARENT_PLACES.read(reader);
    return { children, ...(waitingAt && { waitingAt }), ...(places && { places }), ...result };
  },
};

/** The first byte of a queue's job counts. The count of stalled parents comes last, if there are any. */
const COUNTS = { absent: 0, present: 1, withStalledParents: 2 } as const;
const COUNT_FIELDS = struct<Omit<JobCounts, "stalledParents">>({
  availableHigh: u48,
  availableLow: u48,
  limitedGroups: u48,
  blockedGroups: u48,
  schedules: u48,
  slots: u48,
  results: u48,
});

/** The job counts of a queue, if it has any. */
export const JOB_COUNTS: Codec<JobCounts | undefined> = {
  write: (writer, counts) => {
    if (counts === undefined) {
      writer.u8(COUNTS.absent);
      return;
    }
    const { stalledParents = 0 } = counts;
    writer.u8(stalledParents === 0 ? COUNTS.present : COUNTS.withStalledParents);
    COUNT_FIELDS.write(writer, counts);
    if (stalledParents > 0) writer.u48(stalledParents);
  },
  read: (reader) => {
    const first = reader.u8();
    const counts = first === COUNTS.absent ? undefined : COUNT_FIELDS.read(reader);
    if (counts === undefined || first !== COUNTS.withStalledParents) return counts;
    return { stalledParents: reader.u48(), ...counts };
  },
};
