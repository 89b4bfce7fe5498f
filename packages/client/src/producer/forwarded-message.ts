/**
 * Reads a received message that is sent on. Its properties are getters, which spreading would skip, and most of them
 * describe the delivery and are not part of a new message.
 */
import { type HotAttribute, isRecord } from "@kqueuey/contract";
import type { AttributeValue, BodyMessage } from "../api/new-message.ts";

/** The client's messages also have their attributes with the data types, which their public interface leaves out. */
interface ReceivedMessage extends BodyMessage {
  readonly id: string;
  readonly queue: string;
  readonly deduplicationId?: string | undefined;
  readonly typedAttributes?: readonly HotAttribute[];
}

/** Whether a message to send is a received one, possibly from another copy of this package. */
export function isReceived(message: unknown): message is ReceivedMessage {
  return isRecord(message) && "receiptHandle" in message && typeof message["ack"] === "function";
}

/** Returns the content of a received message, and the options that the program has assigned to it. */
export function forwardedMessage(message: ReceivedMessage): BodyMessage {
  const { body, traceHeader, groupId, key, delayMs, at } = message;
  const { priority, ttlMs, slot, replace, maxDelayMs, keepResultMs, cost } = message;
  const { parent, inheritsParent } = message;
  // A child is deduplicated by its place, so it cannot have a key of its own.
  const isChild = inheritsParent === true || parent !== undefined;
  return {
    body,
    attributes: attributesWithTypes(message),
    traceHeader,
    groupId,
    key: key ?? (isChild ? undefined : keyOfCopy(message)),
    delayMs,
    at,
    priority,
    ttlMs,
    slot,
    replace,
    maxDelayMs,
    keepResultMs,
    cost,
    parent,
    inheritsParent,
  };
}

/**
 * Returns the key that makes it harmless to send a keyed message on twice. The received key cannot serve, because a
 * queue through which the job has already passed remembers it, and would drop the copy as a duplicate. The id alone
 * cannot either, because the copies of one publish share it.
 */
function keyOfCopy({ deduplicationId, queue, id }: ReceivedMessage): string | undefined {
  return deduplicationId === undefined ? undefined : `${queue}/${id}`;
}

/** Restores data types such as `Number`, on which the filters of subscriptions depend. */
function attributesWithTypes({
  attributes = {},
  typedAttributes = [],
}: ReceivedMessage): Record<string, AttributeValue> {
  return Object.fromEntries(
    Object.entries(attributes).map(([name, value]) => {
      const type = typedAttributes.find((each) => each.name === name)?.type;
      const isPlain = type === undefined || type === "String" || type === "Binary";
      return [
        name,
        isPlain || (typeof value === "object" && "type" in value) ? value : { type, value },
      ];
    }),
  );
}
