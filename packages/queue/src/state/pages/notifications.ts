/**
 * The notification plane of a page, which exists once the page holds a copy that is delivered in an SNS envelope, or a
 * dead letter of a subscription. A row has 8 bytes, and is all zero for any other message:
 *
 *     0  subscription, low 32 bits
 *     1  subscription, high 16 bits | distance << 16
 */

import type { Notification } from "../../format/envelopes/notification.ts";
import { NO_ENVELOPE } from "../../format/envelopes/notification.ts";
import type { EnvelopeOrigin } from "../../format/envelopes/shown-record.ts";
import { checkField } from "./page-layout.ts";

/** The number of words per row of the plane. */
export const NOTIFICATION_WORDS = 2;
const HIGH = 0x1_0000_0000;

/** The parts of a `Page` that this plane needs. */
export interface NotificationPage {
  readonly used: number;
  readonly rowCount: number;
  notifications: Uint32Array | undefined;
  row(position: number): number;
  /** It is 0 for a deleted message. */
  state(position: number): number;
}

/** Returns the notification of a message, or undefined if the message has no envelope. */
export function notificationOf(page: NotificationPage, position: number): Notification | undefined {
  const row = notificationRow(page, position);
  return row?.distance === NO_ENVELOPE ? undefined : row;
}

/** Returns the row of a message, or undefined if it is all zero. */
export function notificationRow(
  page: NotificationPage,
  position: number,
): Notification | undefined {
  if (page.notifications === undefined) return undefined;
  const at = page.row(position) * NOTIFICATION_WORDS;
  const word = page.notifications[at + 1] ?? 0;
  if (word === 0) return undefined;
  const subscription = (page.notifications[at] ?? 0) + (word & 0xffff) * HIGH;
  return { subscription, distance: word >>> 16 };
}

/** Gives a new message its notification, if it has one. */
export function setNotification(
  page: NotificationPage,
  position: number,
  value: Notification | undefined,
): void {
  if (value === undefined) return;
  page.notifications ??= new Uint32Array(page.rowCount * NOTIFICATION_WORDS);
  const at = page.row(position) * NOTIFICATION_WORDS;
  page.notifications[at] = value.subscription;
  page.notifications[at + 1] =
    Math.floor(value.subscription / HIGH) | (checkField(value.distance, 16) << 16);
}

/** Whether a live message of the page has a row in the plane. */
export function hasNotifications(page: NotificationPage): boolean {
  for (let position = 0; position < page.used && page.notifications !== undefined; position++)
    if (page.state(position) !== 0 && notificationRow(page, position) !== undefined) return true;
  return false;
}

/** Returns what the envelope of a message is rendered from, or undefined if it has none. */
export function envelopeOriginOf(
  page: NotificationPage & Record<"originQueue" | "originSequence", (position: number) => number>,
  position: number,
): EnvelopeOrigin | undefined {
  const notification = notificationOf(page, position);
  if (notification === undefined) return undefined;
  const { subscription, distance } = notification;
  return {
    topic: page.originQueue(position),
    sequence: page.originSequence(position) - distance,
    subscription,
  };
}
