/**
 * Injects faults into one node's disk: errors, exhausted space, latency, corruption and wipes. Each injector returns
 * false if the fault was skipped.
 */
import { ByteReader, ByteWriter, type NodeId } from "@kqueuey/base";
import { crc32 } from "../digests.ts";
import type { Chance } from "../disk/disk-faults.ts";
import type { Ground } from "./context.ts";
import { damageDisk } from "./corruption.ts";
import type {
  Damage,
  DiskErrors,
  FullDisk,
  ManyStarts,
  SlowDisk,
  SlowReads,
  StrayWrite,
  Wipe,
} from "./fault.ts";
import type { Patients } from "./recovery-tracker.ts";

const NEVER: Chance = { of: 0, outOf: 1 };
const UNLIMITED = Number.MAX_SAFE_INTEGER;
/** After this many ms, a misdirected write is no longer the last write before a crash. */
const STRAY_MS = 250;

/** Cuts a node's power and erases its disk or one directory. */
export function wipe(ground: Ground, patients: Patients, strike: Wipe): boolean {
  const id = ground.victim(strike);
  if (id === undefined || !patients.examine(id)) return false;
  ground.cluster.crash(id, "power");
  ground.cluster.wipe(id, strike.folder);
  if (strike.folder === "") patients.admitWiped(id, strike.lastsMs);
  else patients.admit(id, { lurksMs: 0, certain: false, fragile: false }, strike.lastsMs);
  return true;
}

/** Corrupts a file of a running or stopped node. */
export function damage(ground: Ground, patients: Patients, strike: Damage): boolean {
  const id = ground.victim(strike);
  if (id === undefined || !patients.examine(id)) return false;
  const what = damageDisk(ground.cluster.disk(id), strike);
  if (what === undefined) return false;
  ground.log(id, `corruption${strike.running ? " while running" : ""}: ${what}`);
  if (!strike.running) ground.cluster.crash(id, "process");
  const lurksMs = strike.running ? Math.max(1, strike.lastsMs) : 0;
  patients.admit(id, { lurksMs, certain: false, fragile: false }, strike.lastsMs);
  return true;
}

/** Misdirects the node's next write. */
export function strayWrite(ground: Ground, patients: Patients, strike: StrayWrite): boolean {
  const id = ground.victim(strike);
  if (id === undefined || !patients.examine(id)) return false;
  ground.log(id, "the next write will be misdirected");
  ground.cluster.disk(id).faults.strayWrite = true;
  const lurksMs = STRAY_MS + strike.lastsMs;
  patients.admit(id, { lurksMs, certain: false, fragile: true }, 0);
  // Cancel the fault if no write has triggered it shortly before the restart.
  ground.mendLater(strike.lastsMs, () => {
    ground.cluster.disk(id).faults.strayWrite = false;
  });
  return true;
}

/** Makes a fraction of reads, writes or fsyncs fail. */
export function diskErrors(ground: Ground, strike: DiskErrors): boolean {
  const id = ground.victim(strike);
  if (id === undefined) return false;
  const { faults } = ground.cluster.disk(id);
  const chance = { of: strike.per10k, outOf: 10_000 };
  ground.log(id, `${strike.request}s fail, ${strike.per10k} of 10,000`);
  const set = (to: Chance): void => {
    switch (strike.request) {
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
  ground.fail(id, strike.lastsMs, () => {
    set(NEVER);
    ground.log(id, "disk requests succeed again");
  });
  return true;
}

/** Makes a fraction of fsyncs slow. */
export function slowDisk(ground: Ground, strike: SlowDisk): boolean {
  const id = ground.victim(strike);
  if (id === undefined) return false;
  const { faults } = ground.cluster.disk(id);
  ground.log(id, `slow disk: ${strike.slowMs} ms more, ${strike.per10k} of 10,000`);
  faults.slowSync = { of: strike.per10k, outOf: 10_000 };
  faults.slowSyncMs = strike.slowMs;
  ground.fail(id, strike.lastsMs, () => {
    faults.slowSync = NEVER;
  });
  return true;
}

/** Makes all reads slow. This does not count against the fault budget. */
export function slowReads(ground: Ground, strike: SlowReads): boolean {
  const id = ground.resolve(strike.victim, strike.atMs);
  if (id === undefined) return false;
  const { faults } = ground.cluster.disk(id);
  const usual = faults.readLatencyMs;
  if (usual.from >= strike.slowMs) return false;
  ground.log(id, `reads take ${strike.slowMs} ms`);
  faults.readLatencyMs = { from: strike.slowMs, to: strike.slowMs };
  ground.mendLater(strike.lastsMs, () => {
    faults.readLatencyMs = usual;
  });
  return true;
}

/** The location of the boot counter in the directory's identity file, and its average increment per start. */
const META_PATH = "node.meta";
const BOOT_AT = 24;
const BOOT_STEP = 2 ** 31;
/** Half of the counter's range. */
const BOOT_MAX = 2 ** 52;

/** Advances the node's boot counter as if it had restarted many times. */
export function manyStarts(ground: Ground, strike: ManyStarts): boolean {
  const id = ground.victim(strike);
  const disk = id === undefined ? undefined : ground.cluster.disk(id);
  const exists = disk?.files().some(({ path }) => path === META_PATH) === true;
  if (id === undefined || disk === undefined || !exists) return false;
  ground.cluster.crash(id, "process");
  const meta = disk.contents(META_PATH);
  const boot = new ByteReader(meta.subarray(BOOT_AT)).u53();
  const changed = new ByteWriter(meta.length);
  changed.raw(meta.subarray(0, BOOT_AT));
  changed.u53(Math.min(BOOT_MAX, boot + strike.starts * BOOT_STEP));
  changed.raw(meta.subarray(changed.length, meta.length - 4));
  changed.u32(crc32(changed.view()));
  disk.overwrite(META_PATH, 0, changed.take());
  ground.log(id, `boot counter advanced by ${strike.starts} starts`);
  ground.fail(id, strike.lastsMs, () => ground.restart(id));
  return true;
}

/** Limits the disk's free space for a while. */
export function fullDisk(ground: Ground, strike: FullDisk): boolean {
  const id = ground.victim(strike);
  if (id === undefined) return false;
  fill(ground, id, strike.freeBytes);
  ground.fail(id, strike.lastsMs, () => {
    ground.cluster.disk(id).faults.capacityBytes = UNLIMITED;
    ground.log(id, "disk has free space again");
  });
  return true;
}

/** Sets the disk's capacity so that `freeBytes` remain. */
export function fill(ground: Ground, id: NodeId, freeBytes: number): void {
  const disk = ground.cluster.disk(id);
  let used = 0;
  for (const { bytes } of disk.files()) used += bytes;
  disk.faults.capacityBytes = used + freeBytes;
  ground.log(id, `disk has ${freeBytes} bytes free`);
}
