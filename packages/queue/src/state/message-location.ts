/** Finds the page and the position of a stored message. */

import type { StoredMessage } from "../format/commands/outcome.ts";
import { sequence as asSequence, queueId } from "../format/ids.ts";
import type { QueuePage, QueueState } from "./queue.ts";

/** The location of a message. */
export interface Located {
  readonly page: QueuePage;
  readonly position: number;
}

/** Returns the location of a sequence number whose page exists. The message may have been deleted. */
export function locate(queue: QueueState, sequence: number): Located | undefined {
  const page = queue.find(sequence);
  return page && { page, position: sequence - page.firstSequence };
}

/** Like `locate`, for the number that a send has returned. A replacement in a slot may be at an earlier position. */
export function locateSent(queue: QueueState, sequence: number): Located | undefined {
  const stored = queue.jobs?.storedSequences.get(sequence);
  if (stored !== undefined) return locate(queue, stored);
  const found = locate(queue, sequence);
  return found?.page.originQueue(found.position) === 0 ? found : undefined;
}

/** Returns the id of the message at a position, or undefined if its id is derived from that position. */
export function idOfMoved(queue: QueueState, sequence: number): StoredMessage | undefined {
  const found = locate(queue, sequence);
  const origin = found?.page.originQueue(found.position) ?? 0;
  if (found === undefined || origin === 0) return undefined;
  return {
    queueId: queueId(origin),
    sequence: asSequence(found.page.originSequence(found.position)),
  };
}

/** Returns the numbers from which the id of a stored message is derived. */
export function idOf({ page, position }: Located): StoredMessage {
  const stored = page.firstSequence + position;
  return idOfMoved(page.queue, stored) ?? { queueId: page.queue.id, sequence: asSequence(stored) };
}
