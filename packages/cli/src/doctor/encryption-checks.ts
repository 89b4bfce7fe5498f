/**
 * The checks of `kqueuey doctor` that look for the encryption attributes of SQS and SNS. The cluster accepts them so
 * that existing configurations apply, but it does not encrypt messages.
 */
import type { ClusterClient } from "@kqueuey/client";
import { ownerOfManagedQueue } from "@kqueuey/contract";
import { formatCount } from "../render/table.ts";
import { type Finding, formatNames } from "./finding.ts";

interface Described {
  readonly name: string;
  readonly awsAttributes?: readonly string[];
}

/** Each queue costs one call, so only this many are examined. */
const QUEUES_MAX = 1_000;
const CONCURRENT_READS_MAX = 8;

/** Checks the queues until `signal` is aborted, and notes it if some of them were not examined. */
export async function checkQueueEncryption(
  client: ClusterClient,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const page = await client.listQueues({ limit: QUEUES_MAX, signal }).catch(() => undefined);
  // `checkQueues` reports why the queues cannot be listed.
  if (page === undefined) return [];
  const described: Described[] = [];
  // The cluster creates a managed dead-letter queue without encryption attributes.
  const names = page.queues.filter((name) => ownerOfManagedQueue(name) === undefined);
  const remaining = names.values();
  const describe = async (): Promise<void> => {
    for (const name of remaining) {
      const queue = await client.describeQueue(name, { signal }).catch(() => undefined);
      if (queue !== undefined) described.push(queue);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_READS_MAX }, describe));
  const findings = encryptionFindings("queues", described);
  if (page.nextAfter === undefined && described.length === names.length) return findings;
  const what = `only ${formatCount(described.length)} of the queues were checked for encryption attributes`;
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
