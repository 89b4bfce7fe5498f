/**
 * Opens the write-ahead log (WAL). It runs recovery (recovery.ts), makes the recovered data durable, and only then
 * returns the WAL to the caller. The last write of a killed process may exist only in the page cache. Opening therefore
 * repeats that write, cuts off a torn tail, and fsyncs the directory. A corrupt WAL is left unmodified.
 */
import type { DirectoryEntry, Disk, DiskDone, DiskError, FileHandle } from "../io/disk.ts";
import type { SpaceReserve } from "../io/files.ts";
import { walConfig } from "./config.ts";
import { BLOCK_BYTES } from "./format.ts";
import { type LogEnd, type RecoveryResult, recoverLog } from "./recovery.ts";
import { DRAFT_NAME, type ReadySegment } from "./segment-allocator.ts";
import { type Segment, segmentPath } from "./segments.ts";
import type { OpenWalResult, QuarantineWal, WalConfig, WalDeps, WalFailure } from "./types.ts";
import { WalWriter } from "./wal-writer.ts";
import type { ActiveSegment } from "./writer-state.ts";

type IntactLog = Extract<RecoveryResult, { kind: "intact" }>;
type OpenDone = (result: OpenWalResult) => void;
/** One disk request. The next step runs only if it succeeds. */
type Step = (done: DiskDone<unknown>) => void;

const COPY_BYTES = 1024 * 1024;
const ZERO_BLOCK = new Uint8Array(BLOCK_BYTES);

/**
 * Returns a reserve for the writes that precede the opening of the WAL. It also deletes the unfinished segment of an
 * earlier process, which may occupy the space of a reserve file that the process had released.
 */
export function withDraftSpace(
  reserve: SpaceReserve,
  disk: Disk,
  config: Partial<WalConfig> = {},
): SpaceReserve {
  const draft = `${walConfig(config).directory}/${DRAFT_NAME}`;
  return {
    release: (done) =>
      reserve.release((freed) => disk.remove(draft, ({ ok }) => done(freed || ok))),
  };
}

/** Opens the WAL in its directory, creating it if necessary. */
export function openWal(deps: WalDeps, config: Partial<WalConfig>, done: OpenDone): void {
  const full = walConfig(config);
  const { disk } = deps;
  const { directory } = full;
  let listing: readonly DirectoryEntry[] = [];
  const steps: Step[] = [
    (next) => disk.makeDirectory(directory, next),
    (next) => disk.syncDirectory(parentOf(directory), next),
    (next) =>
      disk.list(directory, (listed) => {
        if (listed.ok) listing = listed.value;
        next(listed);
      }),
  ];
  runSteps(steps, (error) => {
    if (error !== undefined) {
      done({ kind: "failed", failure: failureOf(error, directory) });
      return;
    }
    recoverLog(deps, { config: full, listing }, (result) => {
      finishOpening(deps, { config: full, result }, done);
    });
  });
}

/** Renames a corrupt WAL's directory to `<directory>.damaged-N`, so that a new WAL can be created. */
export const quarantineWal: QuarantineWal = (deps, config, done) => {
  const { directory } = walConfig(config);
  const { disk } = deps;
  const parent = parentOf(directory);
  disk.list(parent, (listed) => {
    if (!listed.ok) {
      done({ ok: false, failure: failureOf(listed.error, parent) });
      return;
    }
    const taken = new Set(listed.value.map((entry) => entry.name));
    const base = directory.slice(parent === "" ? 0 : parent.length + 1);
    let number = 1;
    while (taken.has(`${base}.damaged-${number}`)) number += 1;
    const steps: Step[] = [
      (next) => disk.rename(directory, `${directory}.damaged-${number}`, next),
      (next) => disk.syncDirectory(parent, next),
    ];
    runSteps(steps, (error) => {
      if (error === undefined) done({ ok: true, value: undefined });
      else done({ ok: false, failure: failureOf(error, directory) });
    });
  });
};

function finishOpening(
  deps: WalDeps,
  input: { readonly config: WalConfig; readonly result: RecoveryResult },
  done: OpenDone,
): void {
  const { config, result } = input;
  switch (result.kind) {
    case "failed":
      done({ kind: "failed", failure: failureOf(result.error, result.what) });
      return;
    case "newer":
      done({ kind: "newer-format", newer: result.newer });
      return;
    case "damaged": {
      const groups = result.state.recovered();
      const recovered = { groups, fresh: false, tornTail: false };
      done({ kind: "damaged", corruption: result.corruption, recovered });
      return;
    }
    case "intact":
      makeDurable(deps, { config, intact: result }, done);
      return;
  }
}

/** Rewrites the last write group, cuts off a torn tail, deletes excess files and then starts the writer. */
function makeDurable(
  deps: WalDeps,
  input: { readonly config: WalConfig; readonly intact: IntactLog },
  done: OpenDone,
): void {
  const { config, intact } = input;
  const { disk } = deps;
  const { directory } = config;
  const { end, tornHead } = intact;
  const { ready, excess } = usableReady(intact, config);
  let file: FileHandle | undefined;
  const steps: Step[] = [(next) => disk.remove(`${directory}/${DRAFT_NAME}`, next)];
  if (end !== undefined) {
    steps.push((next) =>
      openForWriting(disk, { config, end }, (opened) => {
        if (opened.ok) file = opened.value;
        next(opened);
      }),
    );
    steps.push((next) =>
      withFile(file, next, (open) => rewriteTail(disk, { end, file: open }, next)),
    );
  }
  if (tornHead !== undefined) {
    steps.push((next) => clearFirstBlock(disk, segmentPath(directory, tornHead.id), next));
  }
  // Delete the newest first, so that a crash leaves no gap in the segment ids.
  for (const { id } of excess.toReversed()) {
    steps.push((next) => disk.remove(segmentPath(directory, id), next));
  }
  steps.push((next) => disk.syncDirectory(directory, next));
  runSteps(steps, (error) => {
    if (error !== undefined) done({ kind: "failed", failure: failureOf(error, directory) });
    else startWriter(deps, { config, intact, file, ready }, done);
  });
}

function startWriter(
  deps: WalDeps,
  input: {
    readonly config: WalConfig;
    readonly intact: IntactLog;
    readonly file: FileHandle | undefined;
    readonly ready: readonly ReadySegment[];
  },
  done: OpenDone,
): void {
  const { config, intact, file, ready } = input;
  const { state, end } = intact;
  let active: ActiveSegment | undefined;
  if (end !== undefined && file !== undefined) {
    const segment: Segment = state.segments.get(end.segment.id);
    segment.state = "active";
    active = { segment, file, salt: end.lastGroup.header.salt, position: end.position };
  }
  const groups = state.recovered();
  const writer = new WalWriter(deps, config, {
    logs: state.logs(),
    segments: state.segments,
    active,
    ready,
    reclaimed: intact.leftOver,
    lastId: ready.at(-1)?.id ?? end?.segment.id ?? 0,
    nextGroup: (end?.lastGroup.header.number ?? 0) + 1,
  });
  writer.begin((begun) => {
    if (!begun.ok) {
      done({ kind: "failed", failure: begun.failure });
      return;
    }
    const tornTail = end?.torn === true || intact.tornHead !== undefined;
    done({ kind: "open", wal: writer, recovered: { groups, fresh: groups.size === 0, tornTail } });
  });
}

/**
 * Splits the preallocated segments into those to keep and those to delete. Deletion starts at the first segment that
 * exceeds the configured count or has the wrong size, so that the remaining ids have no gap.
 */
function usableReady(
  intact: IntactLog,
  config: WalConfig,
): { readonly ready: readonly ReadySegment[]; readonly excess: readonly ReadySegment[] } {
  const kept = config.aheadSegments + config.spareSegments;
  const firstWrongSize = intact.ready.findIndex(({ bytes }) => bytes !== config.segmentBytes);
  const cut = Math.min(kept, firstWrongSize < 0 ? intact.ready.length : firstWrongSize);
  return { ready: intact.ready.slice(0, cut), excess: intact.ready.slice(cut) };
}

function openForWriting(
  disk: Disk,
  input: { readonly config: WalConfig; readonly end: LogEnd },
  done: DiskDone<FileHandle>,
): void {
  const { config, end } = input;
  const path = segmentPath(config.directory, end.segment.id);
  const dsync = config.syncMode === "dsync";
  disk.open(path, { mode: "write", dsync, urgent: true }, done);
}

/** Rewrites the last write group in place, zeroes the block after it, and fsyncs. */
function rewriteTail(
  disk: Disk,
  input: { readonly end: LogEnd; readonly file: FileHandle },
  done: DiskDone<unknown>,
): void {
  const { end, file } = input;
  const from = end.lastGroup.position;
  const steps: Step[] = [];
  for (let at = from; at < from + end.lastGroup.bytes; at += COPY_BYTES) {
    const length = Math.min(COPY_BYTES, from + end.lastGroup.bytes - at);
    steps.push((next) =>
      disk.read(file, at, length, (read) => {
        if (read.ok) disk.write(file, at, [read.value], next);
        else next(read);
      }),
    );
  }
  if (end.position < end.segment.bytes) {
    steps.push((next) => disk.write(file, end.position, [ZERO_BLOCK], next));
  }
  steps.push((next) => disk.sync(file, next));
  runSteps(steps, (error) => done(error === undefined ? STEP_DONE : { ok: false, error }));
}

function clearFirstBlock(disk: Disk, path: string, done: DiskDone<unknown>): void {
  let file: FileHandle | undefined;
  const steps: Step[] = [
    (next) =>
      disk.open(path, { mode: "write" }, (opened) => {
        if (opened.ok) file = opened.value;
        next(opened);
      }),
    (next) => withFile(file, next, (open) => disk.write(open, 0, [ZERO_BLOCK], next)),
    (next) => withFile(file, next, (open) => disk.sync(open, next)),
    (next) => withFile(file, next, (open) => disk.close(open, next)),
  ];
  runSteps(steps, (error) => done(error === undefined ? STEP_DONE : { ok: false, error }));
}

const STEP_DONE = { ok: true, value: undefined } as const;

function withFile(
  file: FileHandle | undefined,
  next: DiskDone<unknown>,
  use: (file: FileHandle) => void,
): void {
  if (file === undefined)
    next({ ok: false, error: { code: "io", message: "the file is not open" } });
  else use(file);
}

/** Runs one step after another until one fails. */
function runSteps(steps: readonly Step[], done: (error: DiskError | undefined) => void): void {
  const run = (at: number): void => {
    const step = steps[at];
    if (step === undefined) {
      done(undefined);
      return;
    }
    step((result) => {
      if (result.ok) run(at + 1);
      else done(result.error);
    });
  };
  run(0);
}

function failureOf(cause: DiskError, what: string): WalFailure {
  const code = cause.code === "no-space" ? "no-space" : "io";
  return { code, message: `${what}: ${cause.message}`, cause };
}

function parentOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash < 0 ? "" : path.slice(0, slash);
}
