/** Looks up the state or the result of one message by its id. */

import { toHex } from "@kqueuey/base";
import { firstSequenceOf } from "../../apply/results/results.ts";
import { type ChildCounts, countsOf } from "../../format/fan-in/child-counts.ts";
import type { ParentAddress } from "../../format/fan-in/place.ts";
import { sequence as asSequence, type QueueId } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import { type Located, locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { ENDINGS } from "../../state/results/result-record.ts";
import { findById, PARTIAL_SEARCH } from "../messages/explain-view.ts";
import { ownSequence } from "../messages/own-sequence.ts";
import { type ParentPlaces, viewPlaces } from "./parent-places.ts";

/** The states in which a lookup can find a message. */
export const RESULT_STATUSES: readonly ["unknown", "waiting", "running", ...typeof ENDINGS] = [
  "unknown",
  "waiting",
  "running",
  ...ENDINGS,
];

/** The state or the result of one message. */
export interface ResultView {
  readonly status: (typeof RESULT_STATUSES)[number];
  /** The sequence number under which `drainEnded` reports the message, or 0 if it is not needed or not known. */
  readonly sequence: number;
  /** False if the message's end will not be reported, because it was sent without the option to keep its result. */
  readonly keepsResult: boolean;
  readonly value: Uint8Array;
  readonly progress: string;
  /** With the status `unknown`, it is set only if the search has given up. */
  readonly failure: string;
  /** The access key that sent the message, if the message keeps a result and was sent from feature level 6 on. */
  readonly owner?: string | undefined;
  /** Set for a parent. The counts stop changing when it is released. */
  readonly children?: ChildCounts | undefined;
  /** The address that children must name. It is set only while a parent waits. */
  readonly waitingAt?: ParentAddress | undefined;
  /** Set together with `waitingAt`, from feature level 11. */
  readonly places?: ParentPlaces | undefined;
}

const UNKNOWN: ResultView = {
  status: "unknown",
  sequence: 0,
  keepsResult: false,
  value: new Uint8Array(0),
  progress: "",
  failure: "",
};

/** Looks up the message with this 16-byte id. Returns undefined if the queue does not exist. */
export function viewResult(core: Core, queueId: QueueId, id: Uint8Array): ResultView | undefined {
  const queue = core.queues.get(queueId);
  if (queue === undefined) return undefined;
  const own = ownSequence(core, queue, id);
  const record = queue.jobs?.results.get(own ?? toHex(id));
  const kept = record && { sequence: own ?? 0, keepsResult: true, ...record.result };
  // A message with any other result may have become a dead letter, which can come back.
  if (kept?.status === "done" || kept?.status === "cancelled") return kept;
  const found = findById(core, queue, { id, own });
  if (found === "partial") {
    const known = kept ?? UNKNOWN;
    return {
      ...known,
      failure: known.failure === "" ? PARTIAL_SEARCH : `${known.failure} (${PARTIAL_SEARCH})`,
    };
  }
  const state = found?.page.state(found.position);
  const sequence = found === undefined ? 0 : firstSequenceOf(core, found.page, found.position);
  // The id of a follow-up message comes from its source, so it may belong to a message in any other partition.
  const mayBeElsewhere = (queue.jobs?.followUps ?? 0) > 0;
  if (found === undefined || sequence === 0 || state === STATE.outbox)
    return kept ?? (mayBeElsewhere ? UNKNOWN : { ...UNKNOWN, sequence: own ?? 0 });
  const job = found.page.job(found.position);
  return {
    status: state === STATE.leased ? "running" : "waiting",
    sequence,
    keepsResult: (job?.keepResultMs ?? 0) > 0,
    value: UNKNOWN.value,
    progress: job?.progress ?? "",
    failure: found.page.failure(found.position),
    owner: job?.owner,
    ...(job?.children !== undefined && { children: countsOf(job.children) }),
    ...(job?.children?.isWaiting === true && viewWaiting(core, found)),
  };
}

function viewWaiting(
  core: Core,
  { page, position }: Located,
): Pick<ResultView, "waitingAt" | "places"> {
  const sequence = asSequence(page.firstSequence + position);
  const waitingAt = { group: core.group, queueId: page.queue.id, sequence };
  const places = viewPlaces(core, waitingAt);
  return places === undefined ? { waitingAt } : { waitingAt, places };
}

/**
 * Returns a function that tells whether a message is still at its current position in its queue. That function is much
 * cheaper than a lookup, which has to invert the id and may have to search the queue.
 */
export function watchMessage(core: Core, queueId: QueueId, id: Uint8Array): () => boolean {
  const queue = core.queues.get(queueId);
  const found = queue && findById(core, queue, { id, own: ownSequence(core, queue, id) });
  if (queue === undefined || typeof found !== "object") return () => false;
  const stored = found.page.firstSequence + found.position;
  const sequence = firstSequenceOf(core, found.page, found.position);
  return () => {
    const current = core.queues.get(queueId) === queue ? locate(queue, stored) : undefined;
    if (current === undefined) return false;
    const state = current.page.state(current.position);
    if (state === STATE.dead || state === STATE.outbox) return false;
    // A replacement in a slot takes over the position.
    return firstSequenceOf(core, current.page, current.position) === sequence;
  };
}
