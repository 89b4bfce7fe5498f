/**
 * Measures whether O_DSYNC or `fdatasync` makes writes durable faster, on the data directory's own disk and before the
 * write-ahead log is opened.
 */
import { assert } from "@kqueuey/base";
import type { Disk, DiskDone, DiskError, DiskResult, FileHandle, SyncMode } from "@kqueuey/storage";

/** The chosen sync mode and the measured latencies. */
export interface SyncMeasurement {
  readonly mode: SyncMode;
  /** The median and maximum latency of each measured mode, in ms. */
  readonly rounds: Readonly<Partial<Record<SyncMode, { medianMs: number; slowestMs: number }>>>;
}

/** The disk to measure and the clock to measure it with. */
export interface SyncMeasuringPorts {
  readonly disk: Disk;
  /** Monotonic ms with fractions. */
  readonly monotonicMs: () => number;
}

const SCRATCH_NAME = "sync-measurement";
/** A round writes one block in each mode. The minimum keeps a single stall from deciding the choice. */
const ROUNDS = { min: 5, max: 40 };
/** The node is unreachable while it measures, so it begins no round beyond the minimum after this long. */
const BUDGET_MS = 1_000;
const BLOCK = new Uint8Array(4096);
/**
 * `fdatasync` is chosen only if it takes less than this fraction of O_DSYNC's time. A wrong choice costs 10 % of
 * throughput.
 */
const CLEARLY_FASTER = 0.7;

/**
 * Writes some blocks in each sync mode and picks a mode. O_DSYNC, which needs one request instead of two, is
 * preferred unless `fdatasync` is clearly faster. Only on Linux are O_DSYNC writes fully durable, so other platforms
 * always use `fdatasync`, for which Node does a full flush.
 */
export function measureSyncMode(
  ports: SyncMeasuringPorts,
  platform: string,
  done: DiskDone<SyncMeasurement>,
): void {
  const modes: readonly SyncMode[] = platform === "linux" ? ["dsync", "fdatasync"] : ["fdatasync"];
  const { disk } = ports;
  const fail = (error: DiskError): void => {
    disk.remove(SCRATCH_NAME, () => done({ ok: false, error }));
  };
  disk.remove(SCRATCH_NAME, (removed) => {
    if (!removed.ok) return fail(removed.error);
    disk.open(SCRATCH_NAME, { mode: "create" }, (made) => {
      if (!made.ok) return fail(made.error);
      disk.allocate(made.value, { from: 0, to: ROUNDS.max * BLOCK.length }, (allocated) => {
        disk.close(made.value, () => {
          if (allocated.ok) measureAll(ports, modes, finish);
          else fail(allocated.error);
        });
      });
    });
  });
  const finish: DiskDone<readonly ModeSamples[]> = (measured) => {
    if (!measured.ok) return fail(measured.error);
    disk.remove(SCRATCH_NAME, (removed) => {
      if (removed.ok) done({ ok: true, value: choose(measured.value) });
      else done(removed);
    });
  };
}

interface ModeSamples {
  readonly mode: SyncMode;
  readonly file: FileHandle;
  readonly rounds: number[];
}

function measureAll(
  ports: SyncMeasuringPorts,
  modes: readonly SyncMode[],
  done: DiskDone<readonly ModeSamples[]>,
): void {
  const samples: ModeSamples[] = [];
  const close = (result: DiskResult<readonly ModeSamples[]>): void => {
    const sample = samples.pop();
    if (sample === undefined) done(result);
    else ports.disk.close(sample.file, () => close(result));
  };
  const open = (at: number): void => {
    const mode = modes[at];
    if (mode === undefined) {
      const all = [...samples];
      measureRounds(ports, all, (measured) =>
        close(measured.ok ? { ok: true, value: all } : measured),
      );
      return;
    }
    const options = { mode: "write", dsync: mode === "dsync", urgent: true } as const;
    ports.disk.open(SCRATCH_NAME, options, (opened) => {
      if (!opened.ok) return close(opened);
      samples.push({ mode, file: opened.value, rounds: [] });
      open(at + 1);
    });
  };
  open(0);
}

/** Alternates between the modes, so that unrelated disk activity is not attributed to one of them. */
function measureRounds(
  { disk, monotonicMs }: SyncMeasuringPorts,
  samples: readonly ModeSamples[],
  done: DiskDone<undefined>,
): void {
  const deadlineMs = monotonicMs() + BUDGET_MS;
  const hasEnough = ({ rounds }: ModeSamples): boolean =>
    rounds.length >= (monotonicMs() < deadlineMs ? ROUNDS.max : ROUNDS.min);
  const round = (at: number): void => {
    const sample = samples[at % samples.length];
    if (sample === undefined || (sample === samples[0] && hasEnough(sample))) {
      done({ ok: true, value: undefined });
      return;
    }
    const startMs = monotonicMs();
    const durable: DiskDone<undefined> = (result) => {
      if (!result.ok) return done(result);
      sample.rounds.push(monotonicMs() - startMs);
      round(at + 1);
    };
    disk.write(sample.file, sample.rounds.length * BLOCK.length, [BLOCK], (written) => {
      if (!written.ok || sample.mode === "dsync") durable(written);
      else disk.sync(sample.file, durable);
    });
  };
  round(0);
}

function choose(measured: readonly ModeSamples[]): SyncMeasurement {
  const rounds: Partial<Record<SyncMode, { medianMs: number; slowestMs: number }>> = {};
  for (const { mode, rounds: times } of measured) {
    rounds[mode] = { medianMs: medianOf(times), slowestMs: Math.max(...times) };
  }
  const [first, second] = measured;
  assert(first !== undefined, "at least one mode was measured");
  const prefersSecond = second !== undefined && medianOf(ratiosOf(second, first)) < CLEARLY_FASTER;
  return { mode: prefersSecond ? second.mode : first.mode, rounds };
}

/**
 * Returns the latency of each write divided by that of the other mode's adjacent write, which ran under the same disk
 * conditions.
 */
function ratiosOf(sample: ModeSamples, other: ModeSamples): number[] {
  return sample.rounds.map((ms, at) => ms / (other.rounds[at] ?? ms));
}

function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;
}
