/** Tests the index of deadlines against a sorted list. */
import { groupId, Prng } from "@kqueuey/base";
import { expect, it } from "vitest";
import { queueId } from "../../format/ids.ts";
import { Core } from "../core.ts";
import { NO_REFERENCE, referenceTo } from "../pages/page-pool.ts";
import { QueueState } from "../queue.ts";

const NEVER = Number.POSITIVE_INFINITY;

it.each([1, 4, 1_000])(
  "the first message is the least by due time, queue and sequence (%i due times)",
  (times) => {
    const random = new Prng(times);
    const { pool, deadlines } = new Core(groupId(0));
    // The pages are allocated in descending order, so that their indexes cannot decide a tie correctly.
    const pages = [2, 1].flatMap((id) => {
      const start = { number: 1, queue: new QueueState(queueId(id)), size: 16, baseSecond: 0 };
      return [33, 17, 1].map((firstSequence) => pool.allocate({ firstSequence, ...start }));
    });
    const messages = pages.toReversed().flatMap((page) => {
      pool.ensureLeasePlane(page);
      return Array.from({ length: page.size }, (_, position) => ({ page, position, dueAt: NEVER }));
    });
    for (let step = 0; step < 3_000; step++) {
      const held = messages.filter(({ dueAt }) => dueAt !== NEVER);
      const [first] = held.sort((a, b) => a.dueAt - b.dueAt);
      expect(deadlines.first).toBe(first ? referenceTo(first.page, first.position) : NO_REFERENCE);
      expect([deadlines.size, deadlines.dueAt]).toEqual([held.length, first?.dueAt ?? NEVER]);
      const message = first !== undefined && random.chance(1, 3) ? first : random.pick(messages);
      const { page, position } = message;
      if (random.chance(1, 100)) {
        deadlines.removePage(page);
        for (const other of held) if (other.page === page) other.dueAt = NEVER;
      } else if (message.dueAt === NEVER) {
        message.dueAt = random.between(1, times);
        page.setVisibleAt(position, message.dueAt);
        deadlines.insert(page, position);
      } else {
        deadlines.remove(page, position);
        message.dueAt = NEVER;
      }
    }
  },
);
