/** Runs the `Disk` contract suite against `MemoryDisk`. */
import { describe, test } from "vitest";
import { DISK_CONTRACT } from "./disk-contract.ts";
import { MemoryDisk } from "./memory-disk.ts";

describe("MemoryDisk satisfies the Disk contract", () => {
  for (const { title, run } of DISK_CONTRACT) {
    test(title, async () => {
      const disk = new MemoryDisk();
      await run({
        disk,
        advance: async () => {
          disk.step();
        },
      });
    });
  }
});
