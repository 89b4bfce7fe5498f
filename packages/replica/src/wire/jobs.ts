/** The wire formats of job control: schedules, results, counts and job records. */
import type { Codec } from "@kqueuey/base";
import {
  blob,
  bool,
  copied,
  list,
  MALFORMED,
  mapped,
  oneOf,
  struct,
  text,
  u8,
  u32,
  u48,
} from "@kqueuey/base";
import {
  decodeScheduleDefinition,
  type JobCounts,
  type JobView,
  PRIORITIES,
  RESTRICTIONS,
  RESULT_STATUSES,
  type Restriction,
  type ResultView,
  type ScheduleView,
} from "@kqueuey/queue";
import { optionalTime, QUEUE_ID } from "./field-codecs.ts";
import { frozenStruct } from "./frozen-codecs.ts";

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

/** Added to the index of a result's status if its owner follows. */
const HAS_OWNER = 128;
const RESULT_FIELDS = struct<Omit<ResultView, "status" | "owner" | "children" | "waitingAt">>({
  sequence: u48,
  keepsResult: bool,
  value: copied(blob),
  progress: text,
  failure: text,
});

/** The status or the result of a message. */
export const JOB_RESULT: Codec<ResultView> = {
  write: (writer, result) => {
    const { status, owner } = result;
    writer.u8(RESULT_STATUSES.indexOf(status) + (owner === undefined ? 0 : HAS_OWNER));
    if (owner !== undefined) writer.text(owner);
    RESULT_FIELDS.write(writer, result);
  },
  read: (reader) => {
    const first = reader.u8();
    const status = RESULT_STATUSES[first % HAS_OWNER];
    if (status === undefined) reader.fail();
    const owner = first < HAS_OWNER ? {} : { owner: reader.text() };
    const fields = RESULT_FIELDS.read(reader);
    return status && fields && { status, ...fields, ...owner };
  },
};

/** The job counts of a queue. */
export const JOB_COUNTS: Codec<JobCounts> = struct<Omit<JobCounts, "stalledParents">>({
  availableHigh: u48,
  availableLow: u48,
  limitedGroups: u48,
  blockedGroups: u48,
  schedules: u48,
  slots: u48,
  results: u48,
});

/** The job record of an inspected message. */
export const JOB_VIEW: Codec<JobView> = frozenStruct<
  Omit<JobView, "children" | "waitsForChildren" | "hasPlace">
>({
  priority: oneOf(PRIORITIES),
  slot: text,
  expiresAt: u48,
  progress: text,
  keepsResult: bool,
  waitsForSlot: bool,
  attempts: list(u8, frozenStruct({ number: u32, failedAtMs: u48, failure: text })),
});

/** The reason why a ready message cannot be leased. */
export const RESTRICTION: Codec<Restriction> = frozenStruct<Restriction>({
  reason: oneOf(RESTRICTIONS),
  untilMs: optionalTime(Math.ceil),
});
