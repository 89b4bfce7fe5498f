/** Tests that changing a FIFO queue's delay shifts the deadlines of its delayed messages. */

import { groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../../format/ids.ts";
import { Core } from "../../state/core.ts";
import { FifoState } from "../../state/order/fifo-state.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { QueueState } from "../../state/queue.ts";
import { MARK } from "../../state/units/units.ts";
import { HeaderUnit } from "../../views/checkpoints/header-unit.ts";
import { appendMessage, openPage, putDelayed, putReady } from "../messages/state-transitions.ts";
import { joinGroup } from "../order/fifo.ts";
import { changeDelays } from "./fifo-delay.ts";

const NOW = 1_000;

/** Creates a FIFO queue with messages delayed until the given times, and one ready message. */
function setUp(...deadlines: readonly number[]) {
  const core = new Core(groupId(0));
  core.now = NOW;
  const queue = new QueueState(queueId(1));
  queue.fifo = new FifoState(core, queue.id);
  core.addQueue(queue);
  // Make the page reuse memory that still contains the delayed messages of a freed page.
  const start = { number: 1, queue, size: 16, firstSequence: 1, baseSecond: 0 };
  const before = core.pool.allocate(start);
  before.base.fill(STATE.delayed);
  core.pool.free(before);
  const page = openPage(core, queue, 1, 1);
  for (const until of [...deadlines, 0]) {
    const position = appendMessage(core, page, { entry: 1, offset: 1, sizeClass: 1 });
    joinGroup(core.pool, page, position, new Uint32Array([position, 0, 0, 1]));
    if (until > 0) putDelayed(core, page, position, until);
    else putReady(core, page, position);
  }
  core.units.begin(undefined, new HeaderUnit(core));
  core.units.next(Number.POSITIVE_INFINITY);
  core.units.end(true);
  return { core, queue, page };
}

describe("changeDelays", () => {
  it("changing the delay shifts initial delays, but never into the past", () => {
    const { core, queue, page } = setUp(5_000, 9_000, 7_000);
    // The last message was released with a delay, which it keeps.
    page.setLease(2, { token: 1, leaseMs: 1, firstReceived: 1, count: 1 });
    const deadlines = (): number[] => [0, 1, 2].map((position) => page.visibleAt(position));
    changeDelays(core, queue, 3_000);
    expect(deadlines()).toEqual([8_000, 12_000, 7_000]);
    expect(core.deadlines.dueAt).toBe(7_000);
    expect(page.mark).toBe(MARK.changed);
    changeDelays(core, queue, -10_000);
    expect(deadlines()).toEqual([NOW, 2_000, 7_000]);
    expect([queue.delayed, queue.available, core.deadlines.size]).toEqual([3, 1, 3]);
  });

  it("changing the delay affects the chain hash only if the change is non-zero and messages are delayed", () => {
    const cases = [
      [setUp(5_000), 0],
      [setUp(), 3_000],
      [setUp(5_000), 3_000],
    ] as const;
    const isHashed = cases.map(([{ core, queue }, changeMs]) => {
      const before = core.chain.text;
      changeDelays(core, queue, changeMs);
      return core.chain.text !== before;
    });
    expect(isHashed).toEqual([false, false, true]);
  });
});
