/** The contents of a row in a page's origin plane. See page-layout.ts. */

import type { Notification } from "../../format/envelopes/notification.ts";
import type { Key } from "../../format/keys.ts";

/** The origin metadata of a moved message. */
export interface Origin {
  /** With `sequence`, where the message was first enqueued. Its id is derived from the two. */
  readonly queue: number;
  readonly sequence: number;
  /** The queue that most recently dead-lettered the message, or 0 if a move task moved it. */
  readonly source: number;
  readonly enqueuedSecond: number;
  readonly countOnArrival: number;
  /** How often workers have postponed the message in this queue. A move does not carry it. */
  readonly postponements?: number;
  /** The key of the message's group, if it has one. */
  readonly groupKey?: Key | undefined;
  /** Set for a message that is received in an SNS envelope. It has a plane of its own. */
  readonly notification?: Notification | undefined;
}
