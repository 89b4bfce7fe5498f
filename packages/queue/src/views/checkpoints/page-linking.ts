/** Adds the messages of a loaded page to the indexes that checkpoints do not store. */

import { attachJob } from "../../apply/messages/job-index.ts";
import { trackEnqueueSecond } from "../../apply/messages/state-transitions.ts";
import {
  isInReadyHeap,
  reserveHeapNode,
  retainTenant,
  tenantReady,
} from "../../apply/order/fair.ts";
import { linkLast } from "../../apply/order/fifo.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { isInDepth, tallySource } from "../../state/pages/source-tally.ts";
import type { QueuePage } from "../../state/queue.ts";

/** Links a page's messages into the derived structures. Returns false if a message's group is missing. */
export function linkPage(core: Core, page: QueuePage, outbox: Located[]): boolean {
  const { queue, runs } = page;
  // A page that still has its runs has no message groups, because those are stored in the rows.
  if (runs !== undefined && page.live === page.used) {
    page.oldestSecond = page.baseSecond + runs.firstSecond;
    page.setAllFresh();
  } else if (!linkMessages(core, page, outbox)) return false;
  if (page.live > 0) trackEnqueueSecond(core, queue, page.oldestSecond);
  if (page.freshCount > 0) queue.pages.setReady(page, false, true);
  if (page.redeliveredCount > 0) queue.pages.setReady(page, true, true);
  return true;
}

function linkMessages(core: Core, page: QueuePage, outbox: Located[]): boolean {
  const { fifo } = page.queue;
  for (let position = 0; position < page.used; position++) {
    const state = page.state(position);
    if (state === STATE.dead) continue;
    const second = page.enqueuedSecond(position);
    page.oldestSecond = Math.min(page.oldestSecond, second);
    if (page.origin !== undefined && isInDepth(page, position)) tallySource(page, position, 1);
    const job = page.job(position);
    if (job !== undefined) attachJob(core, page, position, job);
    if (fifo !== undefined) {
      const group = page.group(position);
      if (!fifo.groups.has(group)) return false;
      if (state === STATE.outbox) fifo.groups.retain(group);
      else linkLast(core.pool, fifo, page, position);
    } else if (!linkToTenant(page, position)) return false;
    if (state === STATE.delayed) reserveHeapNode(page, position);
    if (state === STATE.delayed || state === STATE.leased) core.deadlines.insert(page, position);
    else if (state === STATE.outbox) outbox.push({ page, position });
    else if (fifo === undefined && isInReadyHeap(page, position)) tenantReady(page, position);
    else page.setReady(position, state === STATE.redelivered);
  }
  return true;
}

/** Counts a message towards its message group in a standard queue. Returns false if the queue has no such group. */
function linkToTenant(page: QueuePage, position: number): boolean {
  const { fair } = page.queue;
  const group = page.group(position);
  if (group === 0) return true;
  if (fair === undefined || !fair.tenants.has(group)) return false;
  retainTenant(fair, page, position);
  if (fair.tenants.parkedUntil(group) > 0) fair.parked.add(group);
  if (page.state(position) === STATE.leased) fair.changeInFlight(group, 1);
  return true;
}
