/** Tests receiving a snapshot on a full disk, and races between a transfer and other operations. */
import { must } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import type { DiskError } from "../src/io/disk.ts";
import type { SnapshotInstaller } from "../src/snapshot/types.ts";
import type { DiskRequest } from "../src/testing/memory-disk.ts";
import { openFilesOf } from "../src/testing/open-files.ts";
import { piecesOf, Receiver, Sender, send } from "./snapshot-fixture.ts";

const FULL: DiskError = { code: "no-space", message: "full" };
const SICK: DiskError = { code: "io", message: "sick" };

const sender = new Sender();
const snapshot = sender.created();
const pieces = piecesOf(sender, snapshot);
const piece = must(pieces[0], "a piece");
sender.state.checkpoint();
const later = sender.created(snapshot.meta.index + 1);

function refuse({ disk }: Receiver, refused: DiskRequest, error: DiskError, name = ""): void {
  disk.fault = (request, path) => (request === refused && path.includes(name) ? error : undefined);
}

function complete(): { readonly receiver: Receiver; readonly installer: SnapshotInstaller } {
  const receiver = new Receiver();
  const installer = receiver.begun(snapshot.manifest);
  send(receiver, installer, pieces);
  return { receiver, installer };
}

describe("the reserve", () => {
  test.each([
    [FULL, false, 1],
    [FULL, true, 0],
    [SICK, false, 0],
  ])("after %o at a beginning, stopped %s, is given up %i times", (error, isStopped, times) => {
    const receiver = new Receiver();
    receiver.disk.fault = (request) => {
      if (request !== "write") return undefined;
      if (isStopped) receiver.installations.stop();
      return error;
    };
    expect(receiver.begin(snapshot.manifest).ok).toBe(false);
    expect(receiver.reserveAsked).toBe(times);
  });

  test.each([
    [FULL, 1],
    [SICK, 0],
    [undefined, 0],
  ])("after %o at a piece is given up %i times", (error, times) => {
    const receiver = new Receiver();
    const installer = receiver.begun(snapshot.manifest);
    if (error !== undefined) refuse(receiver, "write", error);
    expect(receiver.accept(installer, 0, piece).ok).toBe(error === undefined);
    expect(receiver.reserveAsked).toBe(times);
  });

  test.each([
    [FULL, true, 1, []],
    [FULL, false, 1, [{ code: "io" }]],
    [SICK, true, 0, [{ code: "io" }]],
  ])("after %o when the new state is named; it frees room: %s", (error, frees, times, failures) => {
    const { receiver, installer } = complete();
    refuse(receiver, "rename", error, "current");
    receiver.giveUpReserve = (): boolean => {
      receiver.disk.fault = undefined;
      return frees;
    };
    expect(receiver.install(installer).ok).toBe(failures.length === 0);
    expect([receiver.reserveAsked, receiver.failures]).toMatchObject([times, failures]);
  });
});

describe("while a state is replaced, the old one", () => {
  /** Returns `switching` at each stage: before the install, marker unsent, queued, being written, durable, and done. */
  function kept(isFull: boolean): readonly boolean[] {
    const { receiver, installer } = complete();
    const { log, installations, disk } = receiver;
    vi.spyOn(log.wal, "isFull", "get").mockReturnValue(isFull);
    const stats = log.wal.stats();
    const append = log.wal.append.bind(log.wal);
    const appends = vi.spyOn(log.wal, "append").mockReturnValue("accepted");
    const seen = [installations.switching];
    receiver.isQuiet = false;
    installer.install(() => undefined);
    disk.run();
    seen.push(installations.switching);
    receiver.isQuiet = true;
    installations.tick();
    installations.tick();
    expect(appends).toHaveBeenCalledOnce();
    seen.push(installations.switching);
    append(...must(appends.mock.calls[0], "the marker"));
    seen.push(installations.switching);
    while (log.wal.stats().groupsWritten === stats.groupsWritten) disk.step();
    seen.push(installations.switching);
    disk.run();
    return [...seen, installations.switching];
  }

  test("gives nothing up", () => {
    expect(kept(false)).toEqual([false, true, true, true, true, false]);
  });

  test("gives room to the marker on a full disk, until that is being written", () => {
    expect(kept(true)).toEqual([false, false, false, true, true, false]);
  });
});

describe("what was received", () => {
  test("stays in hand when a later snapshot can't be begun on a sick disk", () => {
    const receiver = new Receiver();
    const openFiles = openFilesOf(receiver.disk);
    receiver.accept(receiver.begun(snapshot.manifest), 0, piece);
    refuse(receiver, "write", SICK);
    expect(receiver.begin(later.manifest).ok).toBe(false);
    receiver.disk.fault = undefined;
    expect(receiver.begun(snapshot.manifest).missingCount).toBe(snapshot.chunkCount - 1);
    receiver.installations.stop();
    receiver.disk.run();
    expect(openFiles()).toEqual([]);
  });

  test("is begun anew once it gave its room to a later one in vain", () => {
    const { receiver } = complete();
    refuse(receiver, "write", FULL);
    expect(receiver.begin(later.manifest).ok).toBe(false);
    receiver.disk.fault = undefined;
    expect(receiver.begun(snapshot.manifest).missingCount).toBe(snapshot.chunkCount);
    expect(receiver.reserveAsked).toBe(0);
  });

  test("has no file open when the store stops while a later one is begun", () => {
    const receiver = new Receiver();
    const openFiles = openFilesOf(receiver.disk);
    receiver.accept(receiver.begun(snapshot.manifest), 0, piece);
    receiver.installations.begin(later.manifest, () => undefined);
    receiver.installations.stop();
    receiver.disk.run();
    expect(openFiles()).toEqual([]);
  });

  test("by an earlier process is gone on with where it lies", () => {
    const receiver = complete().receiver.restarted();
    expect(receiver.begun(snapshot.manifest).missingCount).toBe(0);
    expect(receiver.names()).toEqual(["gen-00000002"]);
  });

  test("is looked for once, however many ask meanwhile", () => {
    const receiver = complete().receiver.restarted();
    const lists = vi.spyOn(receiver.disk, "list");
    receiver.installations.tick();
    expect(receiver.begun(snapshot.manifest).missingCount).toBe(0);
    expect(lists).toHaveBeenCalledOnce();
  });

  test("is not taken for a transfer after a restart once it is the state", () => {
    const { receiver, installer } = complete();
    expect(receiver.install(installer).ok).toBe(true);
    const again = receiver.restarted();
    again.generation = receiver.generation;
    again.covered = snapshot.meta.index;
    again.holdsLast = true;
    again.installations.tick();
    again.disk.run();
    expect(again.names()).toEqual(["current", "gen-00000002"]);
  });

  test("by this process stays though the log has its last entry: its sender is told so", () => {
    const { receiver } = complete();
    receiver.holdsLast = true;
    receiver.installations.tick();
    receiver.disk.run();
    expect(receiver.names()).toEqual(["gen-00000002"]);
  });

  test("stays once it is being installed, whatever checkpoint comes meanwhile", () => {
    const { receiver, installer } = complete();
    const answers: boolean[] = [];
    installer.install(({ ok }) => answers.push(ok));
    receiver.covered = snapshot.meta.index;
    receiver.installations.tick();
    receiver.disk.run();
    expect([answers, receiver.names()]).toEqual([[true], ["current", "gen-00000002"]]);
  });
});

test.each([
  ["closed", false, 1],
  ["io", true, 0],
] as const)(
  "a marker that fails as %s, stopped %s, is no failure of the store",
  (code, isStopped, count) => {
    const { receiver, installer } = complete();
    const appends = vi.spyOn(receiver.log.wal, "append").mockReturnValue("accepted");
    const answers: boolean[] = [];
    installer.install(({ ok }) => answers.push(ok));
    receiver.disk.run();
    if (isStopped) receiver.installations.stop();
    const [, , done] = must(appends.mock.calls[0], "the marker");
    done({ ok: false, failure: { code, message: "over" } });
    expect([answers.length, receiver.failures]).toEqual([count, []]);
  },
);
