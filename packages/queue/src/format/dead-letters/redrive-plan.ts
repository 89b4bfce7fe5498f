/**
 * The plan of a redrive, which says where the messages of each recorded source go. The server has resolved and
 * authorized every destination, so the state machine needs neither names nor rights. It needs feature level 11.
 *
 *     plan  = u48 before · u16 count · (source · route)... · u8 hasRest · [route]
 *     route = u8 0 · u48 queue | u8 index of the reason + 1
 */
import { type Codec, list, nonZero, optional, struct, u16, u48 } from "@kqueuey/base";
import { type QueueId, queueId } from "../ids.ts";
import { RECORDED_SOURCE, type RecordedSource, SELECTED_SOURCES_MAX } from "./recorded-source.ts";

/** The reasons that a plan can give for leaving messages. The order must not change, because the index is persisted. */
const PLANNED_REASONS = ["not-dead-letter", "source-deleted", "not-allowed"] as const;

/** Why a redrive has left a message in its queue, apart from a slot conflict. */
export const LEFT_REASONS: readonly LeftReason[] = [...PLANNED_REASONS, "refused", "busy"];

/**
 * With `refused`, the destination was deleted after the plan was made, or cannot accept the message. With `busy`, the
 * message was in flight or delayed when the task reached it.
 */
export type LeftReason = (typeof PLANNED_REASONS)[number] | "refused" | "busy";

/** The number of messages that a redrive has left, by reason. */
export type LeftCounts = Record<LeftReason, number>;

/** The destination of a message, or the reason why it stays. */
export type Route = QueueId | (typeof PLANNED_REASONS)[number];

/** The plan for one queue or partition. */
export interface RedrivePlan {
  /** The task covers only lower sequence numbers. It is the `nextSequence` of the counts that the user has confirmed. */
  readonly before: number;
  readonly routes: readonly { readonly source: RecordedSource; readonly to: Route }[];
  /** The route of all other sources. Without one, the task neither moves nor counts their messages. */
  readonly rest: Route | undefined;
}

const QUEUE_ID = nonZero(u48, queueId);

const ROUTE: Codec<Route> = {
  write(writer, route) {
    writer.u8(typeof route === "number" ? 0 : PLANNED_REASONS.indexOf(route) + 1);
    if (typeof route === "number") writer.u48(route);
  },
  read(reader) {
    const tag = reader.u8();
    const route = tag === 0 ? QUEUE_ID.read(reader) : PLANNED_REASONS[tag - 1];
    if (route === undefined) reader.fail();
    return route;
  },
};

/** The encoding of a plan in a `startMove` and in a checkpoint. */
export const REDRIVE_PLAN: Codec<RedrivePlan> = struct<RedrivePlan>({
  before: u48,
  routes: list(
    u16,
    struct<RedrivePlan["routes"][number]>({ source: RECORDED_SOURCE, to: ROUTE }),
    SELECTED_SOURCES_MAX,
  ),
  rest: optional(ROUTE),
});

/** The encoding of the counts in a checkpoint and in a list of tasks. */
export const LEFT_COUNTS: Codec<LeftCounts> = struct<LeftCounts>({
  "not-dead-letter": u48,
  "source-deleted": u48,
  "not-allowed": u48,
  refused: u48,
  busy: u48,
});

/** Returns the sums of any number of counts. */
export function sumLeft(...parts: readonly (LeftCounts | undefined)[]): LeftCounts {
  const sum = { "not-dead-letter": 0, "source-deleted": 0, "not-allowed": 0, refused: 0, busy: 0 };
  for (const part of parts) for (const reason of LEFT_REASONS) sum[reason] += part?.[reason] ?? 0;
  return sum;
}
