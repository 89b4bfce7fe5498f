/** Tests that the memory accounting includes each optional array of a message index page. */
import { groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../../format/ids.ts";
import { Core } from "../../state/core.ts";
import { type QueuePage, QueueState } from "../../state/queue.ts";
import { type MemoryView, measureMemory } from "./memory.ts";

const OBJECTS = 320 + 2 * 272;
const ORIGIN = { queue: 1, sequence: 1, source: 1, enqueuedSecond: 1, countOnArrival: 0 };

/** Creates a machine with one page of 16 slots that holds one message. */
function setUp(): { core: Core; page: QueuePage } {
  const core = new Core(groupId(0));
  const queue = new QueueState(queueId(1));
  core.addQueue(queue);
  const page = core.pool.allocate({ number: 1, queue, size: 16, firstSequence: 1, baseSecond: 0 });
  page.append(1, 1, { sizeClass: 1, second: 0 });
  queue.pages.push(page);
  core.stored = 1;
  return { core, page };
}

describe("measureMemory", () => {
  it.each<[string, (page: QueuePage, core: Core) => void, Partial<MemoryView>]>([
    ["that was only sent", () => undefined, {}],
    [
      "that was leased",
      (page, core) => core.pool.ensureLeasePlane(page),
      { planeBytes: 16 * 44, objectBytes: OBJECTS + 272 },
    ],
    [
      "with widely separated tokens and times",
      (page, core) => {
        core.pool.ensureLeasePlane(page);
        for (const far of [1, 2 ** 40])
          page.setLease(0, { token: far, leaseMs: 1, firstReceived: far, count: 1 });
      },
      { planeBytes: 16 * 48, objectBytes: OBJECTS + 3 * 272 },
    ],
    [
      "that was moved",
      (page) => page.setOrigin(0, ORIGIN),
      { originBytes: 16 * 28, objectBytes: OBJECTS + 272 },
    ],
    [
      "in a FIFO queue",
      (page) => {
        page.chain = new Uint32Array(16);
      },
      { chainBytes: 16 * 4, objectBytes: OBJECTS + 272 },
    ],
    [
      "with a group in a standard queue",
      (page) => {
        page.tree = new Uint32Array(16 * 3);
      },
      { chainBytes: 16 * 12, objectBytes: OBJECTS + 272 },
    ],
  ])("the measured memory is exact for a page with a message %s", (_, change, more) => {
    const { core, page } = setUp();
    change(page, core);
    const plain = {
      messages: 1,
      planeBytes: 16 * 24,
      bitmapBytes: 8,
      originBytes: 0,
      chainBytes: 0,
    };
    // The timing wheel, one entry in the pool's table, and a page list of one page.
    const tables = { tableBytes: 405_632 + 8 + 32, spareBytes: 0 };
    const expected = { ...plain, objectBytes: OBJECTS, ...tables, ...more };
    expect(measureMemory(core)).toMatchObject(expected);
  });
});
