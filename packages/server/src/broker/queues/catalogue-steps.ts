/** Proposes the steps of a queue's creation or deletion that have no arguments. */
import { ByteWriter } from "@kqueuey/base";
import type { QueueId } from "@kqueuey/queue";
import {
  encodeConfirmQueue,
  encodeDeleteQueue,
  encodeForgetQueue,
  encodeMarkDeleting,
} from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallContext } from "../broker.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";

/** The encoders of the steps, by the action from which their request id is derived. */
const STEPS = {
  confirm: encodeConfirmQueue,
  mark: encodeMarkDeleting,
  delete: encodeDeleteQueue,
  forget: encodeForgetQueue,
} as const;

/** Proposes one step in group 0, and throws if it is rejected. */
export async function proposeStep(
  calls: QueueCalls,
  context: CallContext,
  { name, queueId }: { readonly name: string; readonly queueId: QueueId },
  action: "confirm" | "mark" | "delete" | "forget",
): Promise<void> {
  const writer = new ByteWriter();
  STEPS[action](writer, { requestId: calls.ids.make(context, action, name), queueId });
  await calls.command(context, { group: METADATA_GROUP, queue: name }, writer.take());
}
