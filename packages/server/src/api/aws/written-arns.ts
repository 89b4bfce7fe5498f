/**
 * Preserves ARNs as clients wrote them. Only the name in an ARN selects a queue or a topic, but tools such as Terraform
 * compare the whole ARN with their configuration, and replace a resource if its partition, region or account differs.
 *
 * A written ARN is stored in an `extra` attribute, and only if it differs from the cluster's own ARN of that resource.
 */

/** The `extra` attributes that hold written ARNs. */
export const WRITTEN_ARNS = {
  deadLetter: "kqueuey.deadLetterArn",
  endpoint: "kqueuey.endpointArn",
  topic: "kqueuey.topicArn",
} as const;

/** The part of an ARN before the name. The bounds limit what is stored, and the characters need no escaping. */
const PREFIX = /^arn:[a-z-]{1,16}:s[nq]s:[\w-]{0,64}:[\w-]{0,12}:/;

/** Returns the value of the `extra` attribute for a written ARN. It is empty if the cluster's own ARN is to be shown. */
export function arnToStore(written: string, own: string): string {
  return arnAsWritten(written, own) === own ? "" : written;
}

/** Returns the written ARN if it still names the resource of `own`. The native API may have set another one since. */
export function arnAsWritten(written: string | undefined, own: string): string {
  return written !== undefined && withPrefixOf(written, own) === written ? written : own;
}

/** Returns the cluster's own ARN of a resource with the partition, region and account of a written ARN. */
export function withPrefixOf(written: string, own: string): string {
  const prefix = PREFIX.exec(written)?.[0];
  return prefix === undefined ? own : prefix + own.slice(own.lastIndexOf(":") + 1);
}
