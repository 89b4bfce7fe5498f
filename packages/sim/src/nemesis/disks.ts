/**
 * Injects faults into one node's disk: errors, exhausted space, latency, corruption and wipes. Each injector returns
 * false if the fault was skipped.
 */
import { ByteReader, ByteWriter, type NodeId } from "@kqueuey/base";
import { crc32 } from "../digests.ts";
import type { Chance } from "../disk/disk-faults.ts";
import type {
  Corruption,
  DiskErrors,
  FullDisk,
  ManyStarts,
  MisdirectedWrite,
  SlowDisk,
  SlowReads,
  Wipe,
} from "../faults/fault.ts";
import type { NemesisContext } from "./context.ts";
import { corruptDisk } from "./corruption.ts";
import type { RecoveryTracker } from "./recovery-tracker.ts";

const NEVER: Chance = { of: 0, outOf: 1 };
const UNLIMITED = Number.MAX_SAFE_INTEGER;
/**
 * The node keeps running this much longer, so that the misdirected write is not its last write before the restart.
 * Corruption of the last write would be indistinguishable from a torn write.
 */
const MISDIRECTED_WRITE_MS = 250;

/** Cuts a node's power and erases its disk or one directory. */
export function wipe(context: NemesisContext, recoveries: RecoveryTracker, fault: Wipe): boolean {
  const id = context.victim(fault);
  if (id === undefined || !recoveries.recordIncarnation(id)) return false;
  context.cluster.crash(id, "power");
  context.cluster.wipe(id, fault.folder);
  if (fault.folder === "") recoveries.trackWiped(id, fault.durationMs);
  else recoveries.track(id, { latentMs: 0, certain: false, fragile: false }, fault.durationMs);
  return true;
}

/** Corrupts a file of a running or stopped node. */
export function corrupt(
  context: NemesisContext,
  recoveries: RecoveryTracker,
  fault: Corruption,
): boolean {
  const id = context.victim(fault);
  if (id === undefined || !recoveries.recordIncarnation(id)) return false;
  const what = corruptDisk(context.cluster.disk(id), fault);
  if (what === undefined) return false;
  context.log(id, `corruption${fault.running ? " while running" : ""}: ${what}`);
  if (!fault.running) context.cluster.crash(id, "process");
  const latentMs = fault.running ? Math.max(1, fault.durationMs) : 0;
  recoveries.track(id, { latentMs, certain: false, fragile: false }, fault.durationMs);
  return true;
}

/** Misdirects the node's next write. */
export function misdirectedWrite(
  context: NemesisContext,
  recoveries: RecoveryTracker,
  fault: MisdirectedWrite,
): boolean {
  const id = context.victim(fault);
  if (id === undefined || !recoveries.recordIncarnation(id)) return false;
  context.log(id, "the next write will be misdirected");
  context.cluster.disk(id).faults.misdirectedWrite = true;
  const latentMs = MISDIRECTED_WRITE_MS + fault.durationMs;
  recoveries.track(id, { latentMs, certain: false, fragile: true }, 0);
  // Cancel the fault if no write has triggered it shortly before the restart.
  context.healLater(fault.durationMs, () => {
    context.cluster.disk(id).faults.misdirectedWrite = false;
  });
  return true;
}

/** Makes a fraction of reads, writes or fsyncs fail. */
export function diskErrors(context: NemesisContext, fault: DiskErrors): boolean {
  const id = context.victim(fault);
  if (id === undefined) return false;
  const { faults } = context.cluster.disk(id);
  const chance = { of: fault.per10k, outOf: 10_000 };
  context.log(id, `${fault.request}s fail, ${fault.per10k} of 10,000`);
  const set = (to: Chance): void => {
    switch (fault.request) {
      case "read":
        faults.readError = to;
        return;
      case "write":
        faults.writeError = to;
        return;
      case "sync":
        faults.syncError = to;
        return;
    }
  };
  set(chance);
  context.fail(id, fault.durationMs, () => {
    set(NEVER);
    context.log(id, "disk requests succeed again");
  });
  return true;
}

/** Makes a fraction of fsyncs slow. */
export function slowDisk(context: NemesisContext, fault: SlowDisk): boolean {
  const id = context.victim(fault);
  if (id === undefined) return false;
  const { faults } = context.cluster.disk(id);
  context.log(id, `slow disk: ${fault.slowMs} ms more, ${fault.per10k} of 10,000`);
  faults.slowSync = { of: fault.per10k, outOf: 10_000 };
  faults.slowSyncMs = fault.slowMs;
  context.fail(id, fault.durationMs, () => {
    faults.slowSync = NEVER;
  });
  return true;
}

/** Makes all reads slow. This does not count against the fault budget. */
export function slowReads(context: NemesisContext, fault: SlowReads): boolean {
  const id = context.resolve(fault.victim, fault.atMs);
  if (id === undefined) return false;
  const { faults } = context.cluster.disk(id);
  const usual = faults.readLatencyMs;
  if (usual.from >= fault.slowMs) return false;
  context.log(id, `reads take ${fault.slowMs} ms`);
  faults.readLatencyMs = { from: fault.slowMs, to: fault.slowMs };
  context.healLater(fault.durationMs, () => {
    faults.readLatencyMs = usual;
  });
  return true;
}

/**
 * The location of the boot counter (which grows with every start) in the node's identity file, and its average
 * increment per start.
 */
const META_PATH = "node.meta";
const BOOT_AT = 24;
const BOOT_STEP = 2 ** 31;
/** Half of the counter's range. */
const BOOT_MAX = 2 ** 52;

/** Advances the node's boot counter as if it had restarted many times. */
export function manyStarts(context: NemesisContext, fault: ManyStarts): boolean {
  const id = context.victim(fault);
  const disk = id === undefined ? undefined : context.cluster.disk(id);
  const exists = disk?.files().some(({ path }) => path === META_PATH) === true;
  if (id === undefined || disk === undefined || !exists) return false;
  context.cluster.crash(id, "process");
  const meta = disk.contents(META_PATH);
  const boot = new ByteReader(meta.subarray(BOOT_AT)).u53();
  const changed = new ByteWriter(meta.length);
  changed.raw(meta.subarray(0, BOOT_AT));
  changed.u53(Math.min(BOOT_MAX, boot + fault.starts * BOOT_STEP));
  changed.raw(meta.subarray(changed.length, meta.length - 4));
  changed.u32(crc32(changed.view()));
  disk.overwrite(META_PATH, 0, changed.take());
  context.log(id, `boot counter advanced by ${fault.starts} starts`);
  context.fail(id, fault.durationMs, () => context.restart(id));
  return true;
}

/** Limits the disk's free space for a while. */
export function fullDisk(context: NemesisContext, fault: FullDisk): boolean {
  const id = context.victim(fault);
  if (id === undefined) return false;
  fill(context, id, fault.freeBytes);
  context.fail(id, fault.durationMs, () => {
    context.cluster.disk(id).faults.capacityBytes = UNLIMITED;
    context.log(id, "disk has free space again");
  });
  return true;
}

/** Sets the disk's capacity so that `freeBytes` remain. */
export function fill(context: NemesisContext, id: NodeId, freeBytes: number): void {
  const disk = context.cluster.disk(id);
  let used = 0;
  for (const { bytes } of disk.files()) used += bytes;
  disk.faults.capacityBytes = used + freeBytes;
  context.log(id, `disk has ${freeBytes} bytes free`);
}
