/** Public types for schedules, which send a message at regular times. */

import type { CallOptions } from "./call-options.ts";
import type { AttributeValue, JobOptions, NewMessage, RawMessage } from "./new-message.ts";

/** When a schedule runs. Set either `cron` or `everyMs`. */
export interface ScheduleTiming {
  /** A cron expression with the fields second (optional), minute, hour, day of month, month and day of week. */
  readonly cron?: string | undefined;
  /** The interval between runs, from 1,000 to 4,294,967,295 ms. */
  readonly everyMs?: number | undefined;
  /** The IANA time zone of `cron`, such as `"Europe/Berlin"`. Default: `"UTC"`. */
  readonly timeZone?: string | undefined;
  /** For runs that are more than a minute late: `"once"` (default) sends one message for all, and `"skip"` none. */
  readonly missed?: "once" | "skip" | undefined;
  /** `"skip"` leaves out a run while the previous message is still in the queue. Default: `"allow"`. */
  readonly overlap?: "allow" | "skip" | undefined;
}

/** What a schedule sends, and when. */
export interface ScheduleDefinition<Data = unknown, Raw = RawMessage<Data>> extends ScheduleTiming {
  /**
   * The message of each run: at most 65,536 bytes and 8 attributes, without a delay or a deduplication key. Each run
   * adds the attributes `kqueuey.schedule` and `kqueuey.tick`.
   */
  readonly message: NewMessage<Data, Raw>;
}

/** The message of a stored schedule. */
export interface ScheduledMessage extends JobOptions {
  /** The body, as a string if it is valid UTF-8. */
  readonly body: string | Uint8Array;
  readonly attributes: Readonly<Record<string, AttributeValue>>;
  readonly groupId: string | undefined;
  readonly traceHeader: string | undefined;
}

/** A stored schedule. */
export interface Schedule extends ScheduleTiming {
  readonly name: string;
  readonly missed: "once" | "skip";
  readonly overlap: "allow" | "skip";
  /** It is `undefined` if the caller's access key may not receive from the queue. */
  readonly message: ScheduledMessage | undefined;
  readonly isPaused: boolean;
  /** The next runs, at most five, as Unix timestamps in milliseconds. Empty while the schedule is paused. */
  readonly nextRunsMs: readonly number[];
  /** The time for which the last message was scheduled or manually sent, or `undefined` if there was none. */
  readonly lastRunMs: number | undefined;
}

/** Options of {@link QueueHandle.putSchedule}. */
export interface PutScheduleOptions extends CallOptions {
  /** Whether to leave an existing schedule as it is. Default: `false`. */
  readonly onlyIfMissing?: boolean | undefined;
}

/** The result of {@link QueueHandle.putSchedule}. */
export interface PutScheduleResult {
  readonly outcome: "created" | "updated" | "unchanged";
  /** The stored schedule, or `undefined` if another client has already deleted it. */
  readonly schedule: Schedule | undefined;
}

/** Options of {@link QueueHandle.listSchedules}. */
export interface ListSchedulesOptions extends CallOptions {
  /** Lists only the names after this one. Pass `nextAfter` of the previous page. */
  readonly after?: string | undefined;
  /** The page size, from 1 to 100. Default: 100. */
  readonly limit?: number | undefined;
}

/** One page of schedules, ordered by name. */
export interface SchedulePage {
  readonly schedules: readonly Schedule[];
  /** The value of `after` for the next page, or `undefined` on the last page. */
  readonly nextAfter: string | undefined;
}
