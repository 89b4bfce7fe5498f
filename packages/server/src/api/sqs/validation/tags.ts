/** Validates queue tags, the key-value pairs that a queue's owner attaches for its own use. */
import { encodeUtf8 } from "@kqueuey/base";
import { AwsError } from "../../aws/aws-error.ts";
import { hasAllowedCharacters } from "../../aws/characters.ts";

/** The limits per queue and per tag. */
export const TAG_LIMITS = {
  count: 50,
  keyCharacters: 128,
  valueCharacters: 256,
  /** The total size that the cluster stores for one queue's tags, including 7 bytes of overhead per tag. */
  bytes: 24_576,
} as const;

/**
 * Throws unless every key has 1 to 128 characters and no reserved prefix, and every value has at most 256 characters.
 */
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

/** Whether `key` has the reserved prefix "aws:", which users may not set. */
export function isSystemTag(key: string): boolean {
  return /^aws:/i.test(key);
}

/** The size of the tags as counted against `TAG_LIMITS.bytes`. */
export function bytesOfTags(entries: readonly (readonly [string, string])[]): number {
  let bytes = 0;
  for (const [key, value] of entries)
    bytes += encodeUtf8(key).length + encodeUtf8(value).length + 7;
  return bytes;
}

/** Throws unless `key` is a valid tag key. */
export function checkTagKey(key: string): void {
  const { keyCharacters } = TAG_LIMITS;
  if (key.length >= 1 && key.length <= keyCharacters && hasAllowedCharacters(key)) return;
  throw invalid(INVALID_TAG_KEY_MESSAGE);
}

/** The error message for an invalid tag key. */
export const INVALID_TAG_KEY_MESSAGE: string = `Tag keys must be between 1 and ${TAG_LIMITS.keyCharacters} characters in length.`;

function invalid(text: string): AwsError {
  return new AwsError("InvalidParameterValue", text);
}

/** Throws if the complete set of a queue's tags exceeds the count or size limit. */
export function checkAllTags(queue: string, tags: Readonly<Record<string, string>>): void {
  const entries = Object.entries(tags);
  if (entries.length > TAG_LIMITS.count) {
    throw new AwsError("InvalidParameterValue", `Too many tags added for queue ${queue}.`);
  }
  if (bytesOfTags(entries) > TAG_LIMITS.bytes) {
    throw new AwsError(
      "InvalidParameterValue",
      `The tags of queue ${queue} must not exceed ${TAG_LIMITS.bytes} bytes in total.`,
    );
  }
}
