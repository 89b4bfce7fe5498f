/** The call that stores messages from another queue or system. */
import { isFifoQueueName, isRecord } from "@kqueuey/contract";
import type { CallOptions } from "../api/call-options.ts";
import type { ImportedMessage, ImportResult } from "../api/export-types.ts";
import { protobufCall } from "../rpc/protobuf-call.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import { CALL_RULES, checkOptions, checkQueueName, invalidValue } from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";
import { newFeatureOfMessages } from "./job-options.ts";
import { toOutgoingMessage } from "./outgoing-message.ts";
import { toProtobufMessage } from "./protobuf-message.ts";

/** Implements the client's `importMessages`. */
export async function importMessages(
  rpc: RpcClient,
  name: string,
  imported: readonly ImportedMessage[],
  given: CallOptions,
): Promise<readonly ImportResult[]> {
  const options = checkOptions("importMessages", given, CALL_RULES);
  const queue = checkQueueName(name);
  if (!hasImportIds(imported))
    throw invalidValue("messages", imported, "an array of objects with an importId");
  for (const each of imported)
    rejectUnknownOptions("an imported message", each, {
      importId: true,
      message: true,
      order: true,
    });
  const traits = { name, isFifo: isFifoQueueName(name), timers: rpc.timers };
  const messages = imported.map(({ importId, message, order }) => ({
    importId,
    message: toProtobufMessage(toOutgoingMessage(message, traits)),
    order: order && {
      source: toUint64("order.source", order.source),
      sequence: toUint64("order.sequence", order.sequence),
    },
  }));
  const newFeature = newFeatureOfMessages(messages.map(({ message }) => message));
  const call = protobufCall("importMessages", { queue, messages }, { newFeature });
  const { results } = await rpc.call(call, options);
  return results.map(({ outcome, messageId }) => ({ outcome, id: messageId }));
}

function hasImportIds(messages: unknown): boolean {
  return (
    Array.isArray(messages) &&
    messages.every((each) => isRecord(each) && typeof each["importId"] === "string")
  );
}

function toUint64(field: string, value: number): bigint {
  if (Number.isSafeInteger(value) && value >= 0) return BigInt(value);
  throw invalidValue(field, value, "an integer that is not negative");
}
