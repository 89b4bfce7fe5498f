/**
 * The redrive policy of an SQS source. SQS counts the receives of a move like those of a consumer, so it can put a
 * message into the dead-letter queue instead of returning it, for example after an interrupted move. No response
 * shows that this has happened, so the move reports the policy and the length of that queue.
 */
import { isRecord } from "@kqueuey/contract";
import { formatCount } from "../render/table.ts";
import { type Attributes, countsOf, readAttributes, type SqsQueue } from "./sqs-queue.ts";

/** Returns the warning about a queue with these attributes, or undefined if it has no redrive policy. */
export async function describeRedrive(
  { url, client }: SqsQueue,
  attributes: Attributes,
): Promise<string | undefined> {
  const { deadLetterTargetArn: arn, maxReceiveCount } = parsePolicy(attributes.RedrivePolicy);
  if (typeof arn !== "string") return undefined;
  // A dead-letter queue is in the account and region of its source.
  const deadLetterUrl = new URL(encodeURIComponent(arn.slice(arn.lastIndexOf(":") + 1)), url).href;
  // The move needs no permission for the dead-letter queue.
  const length = await readAttributes({ url: deadLetterUrl, client }).then(
    (found) => `whose approximate length is ${formatCount(countsOf(found).messages)}`,
    () => "whose length could not be read",
  );
  return (
    `the receives of a move count towards the source's redrive policy (maxReceiveCount ${Number(maxReceiveCount)}), ` +
    `so also check its dead-letter queue ${deadLetterUrl}, ${length}`
  );
}

/** Some servers return an empty string for a policy that has been removed. */
function parsePolicy(text = ""): Readonly<Record<string, unknown>> {
  try {
    const policy: unknown = JSON.parse(text);
    return isRecord(policy) ? policy : {};
  } catch {
    return {};
  }
}
