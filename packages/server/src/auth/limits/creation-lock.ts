/**
 * Lets one node at a time create a queue for an access key that has a queue quota. Nodes that counted the key's queues
 * at the same time would each find room. The lock is a replicated setting with the holder's token.
 *
 * A holder may crash, so a waiting node takes over a lock that does not change for some time. A holder that was merely
 * slow can then exceed the quota by one queue. Nothing but the quota depends on the lock.
 */

import { KQueueyError } from "@kqueuey/contract";
import type { ClusterSettings } from "../../broker/settings/cluster-settings.ts";
import { randomUuid } from "../../broker/uuids.ts";
import { type Host, sleep } from "../../host/host-port.ts";

const SETTING_PREFIX = "locks/create-queue/";
/** The value of a released lock. A deletion would take several commands, and a waiter could fail between them. */
const FREE = "free";
const POLL_INTERVAL_MS = 10;
/** The number of polls after which an unchanged lock counts as abandoned: at least two seconds. */
const ABANDONED_POLLS = 200;
/** The number of polls after which a call fails as retryable: at least five seconds. */
const POLLS_MAX = 500;

/** Runs `create` while this node holds the lock of the access key `id`. */
export async function withCreationLock<T>(
  host: Host,
  settings: ClusterSettings,
  id: string,
  create: () => Promise<T>,
): Promise<T> {
  const name = SETTING_PREFIX + id;
  const token = randomUuid(host);
  if (!(await acquire(host, settings, name, token))) {
    const text = `timed out behind CreateQueue calls of access key ${id} on other nodes: retry later`;
    throw new KQueueyError("UNAVAILABLE", text);
  }
  try {
    return await create();
  } finally {
    // The caller does not wait for the release. If it fails, the next caller takes the lock over.
    void settings.put(name, FREE, { from: token }).catch(() => false);
  }
}

/** Removes the lock of a revoked access key. A failure is ignored, because a leftover lock is harmless. */
export async function removeCreationLock(settings: ClusterSettings, id: string): Promise<void> {
  const name = SETTING_PREFIX + id;
  if (settings.get(name) !== undefined) await settings.delete(name).catch(() => false);
}

async function acquire(
  host: Host,
  settings: ClusterSettings,
  name: string,
  token: string,
): Promise<boolean> {
  let holder: string | undefined;
  let heldSince = 0;
  for (let poll = 0; poll < POLLS_MAX; poll++) {
    const current = settings.get(name);
    if (current !== holder) heldSince = poll;
    holder = current;
    const isFree = holder === undefined || holder === FREE || poll - heldSince >= ABANDONED_POLLS;
    if (isFree && (await settings.put(name, token, { from: holder }))) return true;
    await sleep(host, POLL_INTERVAL_MS);
  }
  return false;
}
