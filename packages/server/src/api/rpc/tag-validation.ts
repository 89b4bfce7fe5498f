/**
 * Validates the tags of a new queue in the native API. It applies the SQS rules, because each API shows the tags that
 * the other has set.
 */
import { KQueueyError } from "@kqueuey/contract";
import { hasAllowedCharacters } from "../aws/characters.ts";
import { bytesOfTags, isSystemTag, TAG_LIMITS } from "../sqs/validation/tags.ts";

/** Throws INVALID_ARGUMENT if a tag is invalid or the tags together exceed a limit. */
export function checkTags(tags: Readonly<Record<string, string>>): void {
  const problem = describeInvalidTags(tags);
  if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
}

function describeInvalidTags(tags: Readonly<Record<string, string>>): string | undefined {
  const { count, keyCharacters, valueCharacters, bytes: bytesMax } = TAG_LIMITS;
  const entries = Object.entries(tags);
  if (entries.length > count)
    return `there are ${entries.length} tags; at most ${count} are allowed`;
  for (const [key, value] of entries) {
    const name = `tag ${JSON.stringify(key.slice(0, 80))}`;
    if (key.length < 1 || key.length > keyCharacters) {
      return `${name}: its key has ${key.length} characters; it must have 1 to ${keyCharacters}`;
    }
    if (value.length > valueCharacters) {
      return `${name}: its value has ${value.length} characters; at most ${valueCharacters} are allowed`;
    }
    if (!hasAllowedCharacters(key) || !hasAllowedCharacters(value)) {
      return `${name} contains a character that is not allowed in XML`;
    }
    if (isSystemTag(key)) return `${name}: keys that begin with aws: are reserved`;
  }
  const bytes = bytesOfTags(entries);
  if (bytes <= bytesMax) return undefined;
  return `the tags total ${bytes} bytes, including 7 bytes of overhead per tag; at most ${bytesMax} are allowed`;
}
