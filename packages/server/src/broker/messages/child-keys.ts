/**
 * The deduplication key of a child, which is shown as `ID:INDEX`. A user may choose the same text as a key, for example
 * in the parent's handler. The broker therefore hashes a child's key with a prefix that no valid key has.
 * A child that is sent again gets a suffix too, which is not shown.
 */
import { uuidText } from "@kqueuey/contract";
import { messageIdBytes } from "@kqueuey/queue";
import type { NewMessage } from "../new-message.ts";

const PREFIX = "\0";
const VISIBLE_KEY = /^[0-9a-f-]{36}:\d+$/;
const SEPARATOR = "\0";

/** The suffix with which a repeated send stores a failed child once more. It must never change. */
export const REPEAT_SUFFIX = "repeat";

/** Gives a child its key, unless it has one of its own or does not name a place. */
export function withChildKey(message: NewMessage): NewMessage {
  const parent = message.job?.parent;
  if (parent === undefined || message.deduplicationId !== undefined) return message;
  // The id is normalised, because it may be written in either letter case.
  const id = messageIdBytes(parent.id);
  if (id === undefined) return message;
  return { ...message, deduplicationId: `${PREFIX}${uuidText(id, 0)}:${parent.index}` };
}

/** Returns a key that is shown as this text, and that no user can choose. */
export function privateKey(text: string): string {
  return PREFIX + text;
}

/** Gives a child a key that differs from its usual one, and is shown in the same way. */
export function withKeySuffix(message: NewMessage, suffix: string): NewMessage {
  const { deduplicationId: key } = message;
  return key === undefined ? message : { ...message, deduplicationId: key + SEPARATOR + suffix };
}

/** Returns a key without the suffix that `withKeySuffix` may have added. */
export function withoutKeySuffix(key: string | undefined): string | undefined {
  const end = key?.indexOf(SEPARATOR, PREFIX.length) ?? -1;
  return end === -1 ? key : key?.slice(0, end);
}

/** Returns a key in the form that the body record stores and that users see. */
export function visibleKey(key: string | undefined): string | undefined {
  return key?.startsWith(PREFIX) === true ? withoutKeySuffix(key)?.slice(PREFIX.length) : key;
}

/** Returns the keys of a repeated child and of the original that show this text, or none if no child can show it. */
export function childKeysShownAs(text: string): readonly string[] {
  return VISIBLE_KEY.test(text) ? [PREFIX + text + SEPARATOR + REPEAT_SUFFIX, PREFIX + text] : [];
}
