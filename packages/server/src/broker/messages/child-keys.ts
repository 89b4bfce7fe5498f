/**
 * The deduplication key of a child, which is shown as `ID:INDEX`. A user may choose the same text as a key, for example
 * in the parent's handler. The broker therefore hashes a child's key with a prefix that no valid key has.
 */
import { uuidText } from "@kqueuey/contract";
import { messageIdBytes } from "@kqueuey/queue";
import type { NewMessage } from "../new-message.ts";

const PREFIX = "\0";
const VISIBLE_KEY = /^[0-9a-f-]{36}:\d+$/;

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

/** Returns a key in the form that the body record stores and that users see. */
export function visibleKey(key: string | undefined): string | undefined {
  return key?.startsWith(PREFIX) === true ? key.slice(PREFIX.length) : key;
}

/** Returns the key of the child that shows this text as its key, or undefined if no child does. */
export function childKeyShownAs(text: string): string | undefined {
  return VISIBLE_KEY.test(text) ? PREFIX + text : undefined;
}
