/** Tests which snapshots may use the last blocks of a full WAL. */
import { groupId, logIndex, must, term } from "@kqueuey/base";
import { expect, test } from "vitest";
import { GROUP } from "./checkpoint-fixture.ts";
import { Receiver, Sender } from "./snapshot-fixture.ts";
import { entries, openedFixture, type WalFixture } from "./wal-fixture.ts";

const SNAPSHOT_BYTES = 100_000;
const OTHER_GROUP = groupId(7);

test.each([
  { what: "frees many bodies", oldBytes: 3 * SNAPSHOT_BYTES, isCovered: true, installs: true },
  {
    what: "replaces the entries of a sealed segment",
    oldBytes: 0,
    isCovered: false,
    installs: true,
  },
  {
    what: "is as large as the old state",
    oldBytes: SNAPSHOT_BYTES,
    isCovered: true,
    installs: false,
  },
])("a snapshot that $what gets the last blocks: $installs", ({ oldBytes, isCovered, installs }) => {
  const log = openedFixture({ segmentBytes: 256 * 1_024 });
  let last = 0;
  const append = (): void => {
    log.append({ entries: entries(++last, 1, 8_000) }, GROUP);
    log.tick(0);
  };
  while (last < 100) append();
  const sender = new Sender(SNAPSHOT_BYTES);
  const snapshot = sender.created();
  const receiver = new Receiver(log);
  receiver.bodyBytes = oldBytes;
  const installer = receiver.begun(snapshot.manifest);
  for (let chunk = 0; chunk < installer.chunkCount; chunk++) {
    const read = sender.read(snapshot, chunk);
    receiver.accept(installer, chunk, must(read?.ok ? read.value : undefined, "a chunk"));
  }
  log.disk.spaceBytes = 0;
  while (!log.wal.isFull || log.wal.headroomBytes() >= 16_000) append();
  if (isCovered) log.wal.cover(GROUP, logIndex(last));
  useBlocksForSmallSnapshots(log);

  log.disk.spaceBytes = 50_000;
  installer.install(() => undefined);
  for (let second = 1; second <= 10; second++) {
    log.disk.run();
    log.tick(second * 1_000);
    receiver.snapshotReceiver.tick();
  }
  expect(receiver.installed.length > 0).toBe(installs);
});

function useBlocksForSmallSnapshots(log: WalFixture): void {
  for (let index = 1; ; index++) {
    const snapshotMarker = { index: logIndex(index), term: term(1), directory: `gen-${index}` };
    const marker = log.begin({ snapshotMarker }, OTHER_GROUP);
    log.disk.run();
    if (marker.result === undefined) return;
  }
}
