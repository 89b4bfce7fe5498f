/**
 * Receives snapshots, one at a time, into a new directory, and installs a complete snapshot as the Raft group's state:
 *
 *     fsync files -> load as a checkpoint -> append marker to WAL -> write `current` -> wait for idle log -> switch
 *
 * The marker is a WAL record that names the new directory, and `current` is the file that names the directory in use. A
 * crash before the marker is durable leaves the old state, plus a directory from which a later transfer can resume. A
 * crash after that point leaves the new state.
 */
import { assert, equalBytes, type LogIndex, type Term } from "@kqueuey/base";
import type { GroupDeps } from "../api/group-deps.ts";
import type { SnapshotInstaller } from "../api/snapshot-transfer.ts";
import type { CheckpointMeta } from "../api/store-types.ts";
import { writeCurrent } from "../checkpoint/current-generation.ts";
import { generationFolder, groupFolder } from "../checkpoint/generation.ts";
import { type LoadedGeneration, loadGeneration } from "../checkpoint/load-generation.ts";
import { numberInName } from "../io/file-header.ts";
import { readWholeFile, type StepDone } from "../io/files.ts";
import { corruptionFailure, type StoreDone, type StoreFailure } from "../io/store-result.ts";
import { IncomingSnapshot, snapshotId } from "./incoming-snapshot.ts";
import { decodeRoot, type SnapshotRoot } from "./snapshot-root.ts";

/** The group's store, as the snapshot receiver needs it. */
export interface SnapshotReceiverDeps {
  /** The number of the current generation. */
  generationNumber(): number;
  /** The index of the latest checkpoint. */
  covered(): number;
  /** Whether the log contains the entry with this index and term. */
  hasEntry(point: { readonly index: LogIndex; readonly term: Term }): boolean;
  /** The disk space that the message bodies of the old state take at least. */
  bodyBytes(): number;
  /** Whether no append is pending. */
  isLogIdle(): boolean;
  /** Called when the snapshot has become the group's state. */
  installed(loaded: LoadedGeneration): void;
  failed(failure: StoreFailure): void;
}

/** The final stage of an install: wait for an idle log, append the marker, and wait for an idle log again. */
interface Activation {
  readonly incoming: IncomingSnapshot;
  readonly loaded: LoadedGeneration;
  readonly done: StoreDone<CheckpointMeta>;
  stage: "unsent" | "sent" | "marked" | "named";
}

/** Manages the partial snapshot on disk and the steps of installing it. */
export class SnapshotReceiver {
  readonly #deps: GroupDeps;
  readonly #store: SnapshotReceiverDeps;
  /** The partial snapshot that this process or an earlier one has received. */
  #incoming: IncomingSnapshot | undefined;
  /**
   * Callbacks waiting for the search for an earlier process's partial snapshot. Undefined after that search, because
   * any directory found later belongs to an aborted transfer.
   */
  #searchWaiters: (() => void)[] | undefined = [];
  #beginning = false;
  /** The snapshot that is being set up, and the older partial snapshot whose chunks it reuses. */
  #preparing: IncomingSnapshot[] = [];
  /** The fully received snapshot that is being installed. */
  #installing: IncomingSnapshot | undefined;
  #activation: Activation | undefined;
  /** The highest generation number ever seen on disk. Its directory may still be in the middle of being deleted. */
  #newest = 0;
  /** Set while `rewriteCurrent` runs. An install must write `current` afterwards, so its write waits here. */
  #rewrite: { next?: () => void } | undefined;
  #stopped = false;

  constructor(deps: GroupDeps, store: SnapshotReceiverDeps) {
    this.#deps = deps;
    this.#store = store;
  }

  /**
   * Whether the state is being replaced, in which case nothing of the old state may be reclaimed. On a full disk, this
   * stays false until the write of the marker starts, because the marker may be waiting for the space that reclaiming
   * frees.
   */
  get switching(): boolean {
    const stage = this.#activation?.stage;
    const { wal } = this.#deps;
    if (stage === undefined || !wal.isFull) return stage !== undefined;
    if (stage === "sent") return wal.stats().writingSinceMs !== undefined;
    return stage !== "unsent";
  }

  begin(manifest: Uint8Array, done: StoreDone<SnapshotInstaller>): void {
    const reject = (failure: StoreFailure): void => done({ ok: false, failure });
    if (this.#beginning || this.#installing !== undefined || this.#stopped) {
      reject({ code: "closed", message: "another snapshot is being received or installed" });
      return;
    }
    const rootBytes = new Uint8Array(manifest);
    const root = decodeRoot(rootBytes, this.#deps.group, this.#deps.crc32);
    if ("problem" in root) {
      // The sender's manifest is invalid. That is not corruption on this node.
      const { message } = corruptionFailure("the snapshot's manifest", root.problem);
      reject({ code: "closed", message });
      return;
    }
    const current = this.#incoming;
    const isSame =
      current?.isCounted === true && equalBytes(current.id, snapshotId(this.#deps, rootBytes));
    if (isSame) {
      done({ ok: true, value: this.#installer(current) });
      return;
    }
    this.#beginning = true;
    this.#takeOlder((older) => {
      if (older !== undefined) this.#preparing.push(older);
      if (this.#stopped) return;
      this.#prepare({ root, rootBytes }, older, (result) => {
        this.#beginning = false;
        this.#preparing = [];
        if (!result.ok || this.#stopped) {
          // Keep tracking the older partial snapshot: it may have an open file that only its owner can close.
          if (older?.aborted === false) this.#incoming = older;
          if (!result.ok) reject(result.failure);
          return;
        }
        this.#incoming = result.value;
        done({ ok: true, value: this.#installer(result.value) });
      });
    });
  }

  tick(): void {
    if (this.#stopped) return;
    this.#discardObsolete();
    const activation = this.#activation;
    if (activation === undefined) return;
    const isIdle = this.#store.isLogIdle();
    if (isIdle && activation.stage === "unsent") this.#appendMarker(activation);
    else if (isIdle && activation.stage === "named") this.#switch(activation);
    // On a full disk, the marker or a vote may be waiting for the space that only this snapshot can free.
    const freedBytes = this.#store.bodyBytes() - activation.loaded.source.bodyBytes;
    this.#deps.wal.expedite(this.#deps.group, freedBytes);
  }

  /** Stops all writes and callbacks. What was received stays on disk for the next start. */
  stop(): void {
    this.#stopped = true;
    this.#incoming?.stop();
    for (const incoming of this.#preparing) incoming.stop();
  }

  #appendMarker(activation: Activation): void {
    const { index, term } = activation.incoming.root.meta;
    const directory = activation.incoming.folder;
    const marker = { index, term, directory };
    const { wal, group } = this.#deps;
    const admission = wal.append(group, { snapshotMarker: marker }, (result) => {
      if (result.ok) this.#onMarkerDurable(activation);
      else this.#fail(activation, { ...result.failure });
    });
    if (admission === "accepted") activation.stage = "sent";
    else if (admission === "failed")
      this.#fail(activation, {
        code: "io",
        message: "cannot append the snapshot marker: the WAL has failed or is closed",
      });
  }

  /** Deletes a partial snapshot that is no longer needed because the node caught up through the log. */
  #discardObsolete(): void {
    if (this.#beginning || this.#installing !== undefined) return;
    // No transfer is using a partial snapshot left by an earlier process. It can therefore be discarded as soon as the
    // log contains its last entry.
    if (this.#searchWaiters?.length === 0)
      this.#findPartialSnapshot(() => this.#discardIf((at) => this.#store.hasEntry(at)));
    // Compare with the checkpoint and not with the start of the log, which does not advance on an idle node.
    const covered = this.#store.covered();
    this.#discardIf((at) => at.index <= covered);
  }

  #discardIf(isObsolete: (last: CheckpointMeta) => boolean): void {
    const incoming = this.#incoming;
    if (incoming === undefined || !isObsolete(incoming.root.meta)) return;
    this.#incoming = undefined;
    incoming.abort();
  }

  /**
   * Passes the partial snapshot of this process or of an earlier process, if there is one, to the caller, which then
   * owns it.
   */
  #takeOlder(done: (older: IncomingSnapshot | undefined) => void): void {
    this.#findPartialSnapshot(() => {
      const incoming = this.#incoming;
      this.#incoming = undefined;
      done(incoming);
    });
  }

  /** On the first call, searches the disk for a partial snapshot of an earlier process. */
  #findPartialSnapshot(done: () => void): void {
    if (this.#searchWaiters === undefined) {
      done();
      return;
    }
    this.#searchWaiters.push(done);
    if (this.#searchWaiters.length > 1) return;
    const { disk, group, crc32 } = this.#deps;
    const end = (found: IncomingSnapshot | undefined): void => {
      const waiting = this.#searchWaiters ?? [];
      this.#searchWaiters = undefined;
      this.#incoming = found;
      for (const each of waiting) each();
    };
    disk.list(groupFolder(group), (listed) => {
      const names = listed.ok ? listed.value : [];
      const number = Math.max(0, ...names.map(({ name }) => numberInName("gen", name) ?? 0));
      this.#newest = number;
      if (number <= this.#store.generationNumber()) {
        end(undefined);
        return;
      }
      const folder = generationFolder(group, number);
      readWholeFile(disk, `${folder}/snapshot`, (read) => {
        const rootBytes = read.ok ? read.value : undefined;
        const root = rootBytes === undefined ? undefined : decodeRoot(rootBytes, group, crc32);
        if (this.#stopped) end(undefined);
        else if (rootBytes === undefined || root === undefined || "problem" in root) {
          // Without a valid root, the directory's contents are unknown.
          disk.remove(folder, () => undefined);
          end(undefined);
        } else end(new IncomingSnapshot(this.#deps, { root, rootBytes }, number));
      });
    });
  }

  /**
   * Resumes the older partial snapshot if it has the same id. Otherwise starts a new snapshot and reuses the chunks
   * that both have in common.
   */
  #prepare(
    snapshot: { readonly root: SnapshotRoot; readonly rootBytes: Uint8Array },
    older: IncomingSnapshot | undefined,
    done: StoreDone<IncomingSnapshot>,
  ): void {
    const id = snapshotId(this.#deps, snapshot.rootBytes);
    if (older !== undefined && equalBytes(older.id, id)) {
      older.verify(() => done({ ok: true, value: older }));
      return;
    }
    this.#newest = Math.max(this.#newest, this.#store.generationNumber()) + 1;
    const incoming = new IncomingSnapshot(this.#deps, snapshot, this.#newest);
    this.#preparing.push(incoming);
    incoming.create((failure) => {
      if (failure !== undefined) {
        incoming.abort();
        // Free space for the next attempt. The older snapshot may be filling the disk, and it is no longer offered.
        if (failure.code === "no-space" && !this.#stopped) {
          if (older === undefined) this.#makeSpace();
          else older.abort();
        }
        done({ ok: false, failure });
      } else if (older === undefined) {
        done({ ok: true, value: incoming });
      } else {
        incoming.adoptFrom(older, () => {
          if (!this.#stopped) older.abort();
          done({ ok: true, value: incoming });
        });
      }
    });
  }

  #installer(incoming: IncomingSnapshot): SnapshotInstaller {
    return {
      meta: incoming.root.meta,
      id: incoming.id,
      chunkCount: incoming.chunks.count,
      get missingCount(): number {
        return incoming.missing;
      },
      nextMissing: (from) => incoming.nextMissing(from),
      accept: (number, bytes, done) =>
        incoming.accept(number, bytes, (result) => {
          // Free space for the next attempt: a lagging node with a full disk can recover only through a snapshot.
          const isFull = !result.ok && result.failure.code === "no-space";
          if (isFull && !this.#stopped) this.#makeSpace();
          done(result);
        }),
      install: (done) => this.#install(incoming, done),
      abort: () => {
        if (this.#installing === incoming) return;
        if (this.#incoming === incoming) this.#incoming = undefined;
        incoming.abort();
      },
    };
  }

  #install(incoming: IncomingSnapshot, done: StoreDone<CheckpointMeta>): void {
    assert(
      incoming.missing === 0,
      "a snapshot is installed only after every chunk has been received",
    );
    const reject = (failure: StoreFailure): void => {
      if (this.#incoming === incoming) this.#incoming = undefined;
      this.#installing = undefined;
      incoming.abort();
      done({ ok: false, failure });
    };
    if (this.#incoming !== incoming || this.#installing !== undefined) {
      done({
        ok: false,
        failure: { code: "closed", message: "the snapshot transfer was aborted" },
      });
      return;
    }
    if (this.#store.hasEntry(incoming.root.meta)) {
      // Replacing the log would discard entries that this node has acknowledged.
      reject({ code: "closed", message: "the Raft log already has the snapshot's last entry" });
      return;
    }
    this.#installing = incoming;
    incoming.finish((failure) => {
      if (failure !== undefined) {
        this.#handleFailure(failure, reject, done);
        return;
      }
      const which = { number: incoming.generation, receiving: true };
      loadGeneration(this.#deps, which, (loaded) => {
        const { root } = incoming;
        const problem = loaded.ok ? contentProblem(root, loaded.value) : loaded.failure.message;
        if (!loaded.ok && loaded.failure.code !== "damaged") {
          this.#handleFailure(loaded.failure, reject, done);
        } else if (!loaded.ok || problem !== undefined) {
          reject({ code: "closed", message: `the snapshot cannot be used: ${problem}` });
        } else if (!this.#stopped) {
          this.#activation = { incoming, loaded: loaded.value, done, stage: "unsent" };
          this.tick();
        }
      });
    });
  }

  /** Releases the reserve. If that frees nothing, the node reports it, because its WAL need not be full. */
  #makeSpace(): void {
    const { reserve, group, failed } = this.#deps;
    reserve.release((freed) => {
      if (freed || this.#stopped) return;
      const message = `the snapshot of group ${group} does not fit next to this node's old copy: free disk space or drain queues`;
      failed({ code: "no-space", message });
    });
  }

  #handleFailure(
    failure: StoreFailure,
    reject: (failure: StoreFailure) => void,
    done: StoreDone<CheckpointMeta>,
  ): void {
    if (failure.code === "no-space") {
      // Everything received is kept, so the caller can retry the install.
      this.#installing = undefined;
      done({ ok: false, failure });
      return;
    }
    reject(failure);
    this.#store.failed(failure);
  }

  /** The WAL now names the new directory, so the install can no longer be undone. */
  #onMarkerDurable(activation: Activation): void {
    activation.stage = "marked";
    this.#writeCurrent(activation, (failure) => {
      if (failure?.code !== "no-space") this.#onCurrentWritten(activation, failure);
      else {
        // The snapshot filled the disk. Once `current` is written, deleting the old state frees space again.
        this.#deps.reserve.release((freed) => {
          if (freed)
            this.#writeCurrent(activation, (again) => this.#onCurrentWritten(activation, again));
          else this.#onCurrentWritten(activation, failure);
        });
      }
    });
  }

  /** Replaces a lost file `current`, unless an install is about to do so. */
  rewriteCurrent(): void {
    if (this.#activation !== undefined || this.#rewrite !== undefined) return;
    this.#rewrite = {};
    writeCurrent(this.#deps, this.#store.generationNumber(), (failure) => {
      const next = this.#rewrite?.next;
      this.#rewrite = undefined;
      // After a full disk, the next pass of the scrub tries again.
      if (failure !== undefined && failure.code !== "no-space") this.#store.failed(failure);
      next?.();
    });
  }

  #writeCurrent(activation: Activation, done: StepDone): void {
    if (this.#rewrite !== undefined)
      this.#rewrite.next = () => this.#writeCurrent(activation, done);
    else if (!this.#stopped) writeCurrent(this.#deps, activation.incoming.generation, done);
  }

  #onCurrentWritten(activation: Activation, failure: StoreFailure | undefined): void {
    if (this.#stopped) return;
    if (failure !== undefined) {
      this.#fail(activation, { code: "io", message: failure.message });
      return;
    }
    activation.stage = "named";
    this.tick();
  }

  /**
   * Switches to the new state. The log must be idle again first: a vote or term may have been appended after the
   * marker, and Raft holds back its messages to peers until that append completes.
   */
  #switch(activation: Activation): void {
    const { incoming, loaded, done } = activation;
    const old = this.#store.generationNumber();
    this.#activation = undefined;
    this.#installing = undefined;
    this.#incoming = undefined;
    this.#store.installed(loaded);
    const { disk, group } = this.#deps;
    disk.remove(generationFolder(group, old), () => undefined);
    done({ ok: true, value: incoming.root.meta });
  }

  #fail(activation: Activation, failure: StoreFailure): void {
    if (this.#stopped) return;
    activation.done({ ok: false, failure });
    if (failure.code !== "closed") this.#store.failed(failure);
  }
}

/** Returns why the received state differs from what its root describes, or undefined if it matches. */
function contentProblem(root: SnapshotRoot, loaded: LoadedGeneration): string | undefined {
  const meta = loaded.generation.meta;
  if (meta === undefined) return "it has no checkpoint";
  const same = meta.index === root.meta.index && meta.term === root.meta.term;
  const problem = corruptionFailure(
    loaded.generation.folder,
    "its checkpoint does not match the snapshot's manifest",
  );
  return same && equalBytes(meta.membership, root.meta.membership) ? undefined : problem.message;
}
