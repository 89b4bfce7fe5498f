/**
 * The checks of `kqueuey doctor` that look for the encryption attributes of SQS and SNS. The cluster accepts them so
 * that existing configurations apply, but it does not encrypt messages.
 */
import { formatCount } from "../render/table.ts";
import type { DescribedQueues } from "./described-queues.ts";
import { type Finding, formatNames } from "./finding.ts";

interface Described {
  readonly name: string;
  readonly awsAttributes?: readonly string[];
}

/** Checks the queues, and notes it if some of them were not examined. */
export function checkQueueEncryption({ queues, isPartial }: DescribedQueues): readonly Finding[] {
  const findings = encryptionFindings("queues", queues);
  if (!isPartial) return findings;
  const what = `only ${formatCount(queues.length)} of the queues were checked for encryption attributes and partitions`;
  return [...findings, { severity: "ok", where: "queues", what, next: "kqueuey export" }];
}

/** Reports the queues or topics that have a KMS key. If none has one, it reports those with `SqsManagedSseEnabled`. */
export function encryptionFindings(where: string, described: readonly Described[]): Finding[] {
  // A description has only the attributes' names. SqsManagedSseEnabled may be false, so it is only a note.
  const attributes = [
    [
      "KmsMasterKeyId",
      "warning",
      "encrypt the nodes' disks and the backups, and remove the attribute",
    ],
    [
      "SqsManagedSseEnabled",
      "ok",
      "if you need encryption, encrypt the nodes' disks and the backups",
    ],
  ] as const;
  for (const [attribute, severity, next] of attributes) {
    const found = described.filter(({ awsAttributes }) => awsAttributes?.includes(attribute));
    if (found.length === 0) continue;
    const names = formatNames(found.map(({ name }) => name).sort());
    const what = `${attribute} has no effect, and messages are not encrypted in ${names}`;
    return [{ severity, where, what, next }];
  }
  return [];
}
