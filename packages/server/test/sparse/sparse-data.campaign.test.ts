/** A short version of main.ts, with small segments and without heap snapshots. */
import { expect, test } from "vitest";
import { MeasuredNode, MIB } from "./measured-node.ts";

/** `realBytes` is the memory per message that main.ts finds, rounded down. */
test.each([
  { name: "one survivor per 1,000 entries", jobs: 333, messages: 5, realBytes: 400 },
  { name: "one message per write", jobs: 0, messages: 3_000, realBytes: 48 },
])(
  "with $name, the budget counts the entry map and the disk stays within the manual's bound",
  async ({ jobs, messages, realBytes }) => {
    const node = new MeasuredNode(4 * MIB);
    for (const queue of ["jobs", "kept"]) await node.create(queue);
    const pause = (): void => {
      for (let second = 0; second < 3; second++) node.wait(1_000);
    };
    await node.runJob("jobs");
    await node.send("kept");
    pause();
    const before = node.countedBytes();
    for (let sent = 1; sent <= messages; sent++) {
      for (let job = 0; job < jobs; job++) {
        await node.runJob("jobs");
        pause();
      }
      await node.send("kept");
      pause();
      expect(node.diskBytes()).toBeLessThanOrEqual(node.allowedDiskBytes(sent));
    }
    const counted = (node.countedBytes() - before) / messages;
    expect(counted).toBeGreaterThan(0.75 * realBytes);
    expect(counted).toBeLessThan(2 * realBytes);
  },
);
