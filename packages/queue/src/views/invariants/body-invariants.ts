/** Checks the count of body bytes, from which a queue's share of the disks is enforced. */

import { sizeOfClass } from "../../format/messages/size-class.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { PageRuns } from "../../state/pages/page-runs.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";

/** Returns a description of the violation, or undefined if the count agrees with the queue's messages. */
export function checkBodyBytes(
  queue: QueueState,
  runPages: ReadonlyMap<QueuePage, PageRuns>,
): string | undefined {
  let bytes = 0;
  for (const page of queue.pages.all())
    bytes += runPages.get(page)?.bodyBytes ?? countBodyBytes(page);
  return bytes === queue.bodyBytes ? undefined : `${queue.bodyBytes} body bytes, counted ${bytes}`;
}

function countBodyBytes(page: QueuePage): number {
  let bytes = 0;
  for (let position = 0; position < page.used; position++)
    if (page.state(position) !== STATE.dead) bytes += sizeOfClass(page.sizeClass(position));
  return bytes;
}
