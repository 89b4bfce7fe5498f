/** The rules of tags: keys and values of a queue's owner, for its own use. */
import { encodeUtf8 } from "@kqueuey/base";
import { SqsError } from "./errors.ts";
import { hasAllowedCharacters } from "./validation/characters.ts";

/** The most that one queue may have, and the most of one tag. */
export const TAG_LIMITS = {
  count: 50,
  keyCharacters: 128,
  valueCharacters: 256,
  /** What the cluster keeps of one queue's tags in all, with 7 bytes for each. */
  bytes: 24_576,
} as const;

/** Throws unless every key has 1 to 128 characters, and none of the service's own prefix, and every value 0 to 256. */
export function checkTags(tags: ReadonlyMap<string, string>): void {
  for (const [key, value] of tags) {
    checkTagKey(key);
    if (isSystemTag(key)) {
      throw invalid("Caller is an end user and not allowed to mutate system tags");
    }
    if (value.length > TAG_LIMITS.valueCharacters || !hasAllowedCharacters(value)) {
      throw invalid(
        `Tag values must be between 0 and ${TAG_LIMITS.valueCharacters} characters in length.`,
      );
    }
  }
}

/** Whether a tag is one of the service's own, which nobody else may set. */
export function isSystemTag(key: string): boolean {
  return /^aws:/i.test(key);
}

/** What tags weigh against `TAG_LIMITS.bytes`. */
export function bytesOfTags(entries: readonly (readonly [string, string])[]): number {
  let bytes = 0;
  for (const [key, value] of entries)
    bytes += encodeUtf8(key).length + encodeUtf8(value).length + 7;
  return bytes;
}

/** Throws unless `key` can be the key of a tag. */
export function checkTagKey(key: string): void {
  const { keyCharacters } = TAG_LIMITS;
  if (key.length >= 1 && key.length <= keyCharacters && hasAllowedCharacters(key)) return;
  throw invalid(NO_TAG_KEY);
}

export const NO_TAG_KEY: string = `Tag keys must be between 1 and ${TAG_LIMITS.keyCharacters} characters in length.`;

function invalid(text: string): SqsError {
  return new SqsError("InvalidParameterValue", text);
}

/** Throws unless the queue may have all of `tags` together. */
export function checkAllTags(queue: string, tags: Readonly<Record<string, string>>): void {
  const entries = Object.entries(tags);
  if (entries.length > TAG_LIMITS.count) {
    throw new SqsError("InvalidParameterValue", `Too many tags added for queue ${queue}.`);
  }
  if (bytesOfTags(entries) > TAG_LIMITS.bytes) {
    throw new SqsError(
      "InvalidParameterValue",
      `The tags of queue ${queue} must not be longer than ${TAG_LIMITS.bytes} bytes in all.`,
    );
  }
}
