/**
 * Checks that a complete erasure pass removes the body of every ended message from a node's disk. The model says which
 * messages have ended, and the checker searches the raw bytes of every file that is not quarantined.
 *
 * A body is recognised by its padding, because its text alone also serves as a deduplication id or a slot name. The
 * bodies of jobs have no padding, and their histories and results may keep them.
 */
import type { NodeId } from "@kqueuey/base";
import type { SimCluster } from "../cluster/cluster.ts";
import { PADDING } from "../workload/response.ts";
import { unfinished, type Violation } from "./checker.ts";
import type { ObservedGroups } from "./observed-groups.ts";

const PROPERTY = {
  checker: "erased-bodies",
  promise: "the body of an ended message leaves every disk",
};
const PADDING_BYTE = PADDING.charCodeAt(0);
const PADDING_BYTES_MIN = 4;
const TEXT_LENGTH_MAX = 40;
const QUARANTINE_MARK = "damaged-";
/** This exceeds two passes and the minute for which a leader keeps the files of a snapshot. */
const PASSES_LIMIT_MS = 300_000;
const POLL_INTERVAL_MS = 100;

/** Returns the bodies that the cluster has stored, and that no queue, outbox or topic holds any longer. */
export function endedBodies({ audits }: Pick<ObservedGroups, "audits">): Set<string> {
  const auditors = [...audits.values()].map(({ auditor }) => auditor);
  const messages = auditors.flatMap(({ rules }) => rules.messages);
  const topics = auditors.flatMap((auditor) => [...auditor.topics.all.values()]);
  const published = topics.flatMap(({ publications }) => publications);
  const ended = new Set([...messages, ...published].flatMap(({ body }) => body ?? []));
  for (const { body, state } of messages) if (state !== "gone") ended.delete(body);
  for (const { publication } of topics.flatMap(({ waiting }) => [...waiting]))
    if (publication.body !== undefined) ended.delete(publication.body);
  return ended;
}

/**
 * Lets the cluster run, and searches the disk of each healthy node as soon as that node has completed a pass that began
 * after this call. Their replicas must already have applied the end of the messages.
 */
export function checkErasure(
  cluster: SimCluster,
  ended: ReadonlySet<string>,
  healthy: readonly NodeId[] = cluster.ids,
): Violation[] {
  const passesOf = (id: NodeId): number => cluster.process(id)?.engine.erasure?.passes ?? 0;
  // The next pass to complete may have begun before the messages ended.
  const awaited = new Map(healthy.map((id) => [id, passesOf(id) + 2]));
  for (let ms = 0; ms < PASSES_LIMIT_MS && awaited.size > 0; ms += POLL_INTERVAL_MS) {
    cluster.world.runFor(POLL_INTERVAL_MS);
    for (const [id, passes] of awaited) {
      if (passesOf(id) < passes) continue;
      awaited.delete(id);
      const what = findBody(cluster, id, ended);
      if (what !== undefined) return [{ ...PROPERTY, what }];
    }
  }
  return [...awaited.keys()].map((id) => ({
    ...PROPERTY,
    ...unfinished(`node ${id} did not complete two erasure passes within ${PASSES_LIMIT_MS} ms`),
  }));
}

function findBody(cluster: SimCluster, id: NodeId, ended: ReadonlySet<string>): string | undefined {
  const disk = cluster.disk(id);
  for (const { path } of disk.files()) {
    if (path.includes(QUARANTINE_MARK)) continue;
    const contents = disk.contents(path);
    for (const end of paddingOffsets(contents)) {
      for (let from = Math.max(0, end - TEXT_LENGTH_MAX); from < end; from++) {
        const body = String.fromCharCode(...contents.subarray(from, end));
        if (ended.has(body))
          return `at ${cluster.world.nowMs}, node ${id} still has ${body} at byte ${from} of ${path}`;
      }
    }
  }
  return undefined;
}

/** Yields the offset at which each run of padding begins. */
function* paddingOffsets(bytes: Uint8Array): Generator<number, void> {
  for (let at = bytes.indexOf(PADDING_BYTE); at >= 0; at = bytes.indexOf(PADDING_BYTE, at)) {
    const start = at;
    while (bytes[at] === PADDING_BYTE) at += 1;
    if (at - start >= PADDING_BYTES_MIN) yield start;
  }
}
