/** Tests that the WAL asks the disk for durability in the way that its sync mode requires. */
import { expect, test, vi } from "vitest";
import { WalFixture } from "./wal-fixture.ts";

test.each(["dsync", "fdatasync"] as const)(
  "in %s mode, appends to new and to recovered segments are made durable",
  (syncMode) => {
    const log = new WalFixture({ syncMode });
    const open = vi.spyOn(log.disk, "open");
    const sync = vi.spyOn(log.disk, "sync");
    log.opened();
    log.fill(1, 10);
    log.reopened();
    log.fill(11, 17);
    const isDsync = syncMode === "dsync";
    const writers = open.mock.calls.filter(([, { urgent }]) => urgent === true);
    expect(writers.length).toBeGreaterThanOrEqual(4);
    for (const [, options] of writers) expect(options).toMatchObject({ dsync: isDsync });

    sync.mockClear();
    log.fill(18, 19);
    expect(sync).toHaveBeenCalledTimes(isDsync ? 0 : 2);
  },
);
