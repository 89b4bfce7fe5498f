/** What the source and the target share if they are KQueuey queues. */
import type { ClusterClient, ListedGroup, QueueDescription } from "@kqueuey/client";
import type { QueueTraits } from "./sides.ts";

/** A queue as it was at the start of the move. */
export interface ClusterQueue {
  readonly client: ClusterClient;
  readonly name: string;
  readonly description: QueueDescription;
  readonly identity: string;
  /** It stays the same when the cluster changes its members or gets an identity. */
  readonly stableIdentity: string;
  readonly urls: readonly string[];
  readonly traits: QueueTraits;
  /** The command line that resumes the queue. */
  readonly resumeCommand: string;
}

/** Lists the paused message groups. A queue without any needs no call, and so no right to inspect it. */
export async function listPausedGroups(queue: ClusterQueue): Promise<readonly ListedGroup[]> {
  if (queue.description.pausedGroups === undefined) return [];
  const { groups } = await queue.client.listGroups(queue.name);
  return groups.filter(({ isPaused }) => isPaused);
}

/** Describes a queue. `flags` select its cluster on a command line. */
export async function openClusterQueue(
  client: ClusterClient,
  name: string,
  flags: readonly string[],
): Promise<ClusterQueue> {
  const description = await client.describeQueue(name);
  const { fifo, maximumMessageBytes, delayMs } = description.attributes;
  // A restored cluster gets a new identity. If it has none yet, it differs from the original only in its nodes.
  const { clusterId, identity, nodes } = await client.clusterStatus();
  const addresses = nodes.map(({ peerAddress }) => peerAddress).sort();
  return {
    client,
    name,
    description,
    identity: JSON.stringify([clusterId, identity ?? addresses, name, description.createdAtMs]),
    stableIdentity: JSON.stringify([clusterId, name, description.createdAtMs]),
    urls: nodes.map(({ clientUrl }) => `${clientUrl}/${name}`),
    traits: { isFifo: fifo !== undefined, messageBytesMax: maximumMessageBytes, delayMs },
    resumeCommand: ["kqueuey queue resume", name, ...flags].join(" "),
  };
}
