/**
 * Evaluates the RedriveAllowPolicy of a dead-letter queue, which says which queues may dead-letter to it. It is set and
 * validated through the SQS API, and enforced for all APIs.
 */
import { isRecord } from "@kqueuey/contract";

/** Whether a queue with the `extra` attribute RedriveAllowPolicy `text` accepts dead letters from `source`. */
export function allowsSource(text: string | undefined, source: string): boolean {
  if (text === undefined) return true;
  let policy: unknown;
  try {
    policy = JSON.parse(text);
  } catch {
    return false;
  }
  if (!isRecord(policy)) return false;
  const { redrivePermission: permission, sourceQueueArns: arns } = policy;
  if (permission !== "byQueue") return permission === "allowAll";
  // The region and account of an ARN are ignored.
  return (
    Array.isArray(arns) && arns.some((arn) => typeof arn === "string" && arn.endsWith(`:${source}`))
  );
}
