/** The SQS SetQueueAttributes action. */

import { OMIT_COUNTS } from "../../../broker/broker.ts";
import { missingParameter } from "../../aws/aws-error.ts";
import { stringMap } from "../../aws/input.ts";
import { NO_OUTPUT, type SqsAction, type SqsCall } from "../call.ts";
import { isFifoQueueName, queueNameOf } from "../queue-url.ts";
import {
  type AttributeChanges,
  adviseOnScope,
  asFifoChange,
  checkDeadLetterTarget,
  readAttributeChanges,
  withWrittenArn,
} from "../validation/queue-attributes.ts";

/** Sets queue attributes. The change takes effect immediately. */
export const setQueueAttributes: SqsAction = async (call, input) => {
  const name = queueNameOf(input);
  const texts = stringMap(input, "Attributes");
  if (texts.size === 0) throw missingParameter("Attribute.Name");
  const changes = withWrittenArn(call.identity, texts, await readChanges(call, name, texts));
  await checkDeadLetterTarget(call, name, changes);
  const { attributes, extra } = changes;
  await call.broker
    .setQueueAttributes(call.context, name, { attributes, extra, mayWriteBack: true })
    .catch((error: unknown) => {
      throw adviseOnScope(error, name);
    });
  return NO_OUTPUT;
};

async function readChanges(
  call: SqsCall,
  name: string,
  texts: ReadonlyMap<string, string>,
): Promise<AttributeChanges> {
  if (!isFifoQueueName(name)) return readAttributeChanges(call.limits, texts);
  const changes = readAttributeChanges(call.limits, texts, "fifo");
  if (Object.keys(changes.fifo).length === 0) return changes;
  return asFifoChange(changes, await call.broker.describeQueue(call.context, name, OMIT_COUNTS));
}
