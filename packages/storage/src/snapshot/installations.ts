/**
 * Receives snapshots, one at a time, and installs one as the group's state:
 *
 *     fsync files -> load as a checkpoint -> append marker to WAL -> write `current` -> wait for idle log -> switch
 *
 * A crash before the marker is durable leaves the old state, plus a directory from which a later transfer can resume. A
 * crash after it leaves the new state, whose directory the marker names.
 */
import { assert, equalBytes, type LogIndex, type Term } from "@kqueuey/base";
import { generationFolder, groupFolder } from "../checkpoint/generation.ts";
import { type LoadedGeneration, loadGeneration } from "../checkpoint/load-generation.ts";
import type { GroupPorts } from "../group/group-deps.ts";
import { writeCurrent } from "../group/group-open.ts";
import { numberInName } from "../io/file-header.ts";
import { readWholeFile, type StepDone } from "../io/files.ts";
import { type CheckpointMeta, damage, type StoreDone, type StoreFailure } from "../store-types.ts";
import { IncomingSnapshot, snapshotId } from "./incoming.ts";
import { decodeRoot, type SnapshotRoot } from "./root.ts";
import type { SnapshotInstaller } from "./types.ts";

/** The group's store, as the snapshot receiver needs it. */
export interface InstallHost {
  /** The number of the current generation. */
  generationNumber(): number;
  /** The index of the latest checkpoint. */
  covered(): number;
  /** Whether the log contains the entry with this index and term. */
  holds(point: { readonly index: LogIndex; readonly term: Term }): boolean;
  /** Whether no append is pending. */
  quiet(): boolean;
  /** Called when the snapshot has become the group's state. */
  installed(loaded: LoadedGeneration): void;
  failed(failure: StoreFailure): void;
}

/** The final stage of an install: wait for an idle log, append the marker, and wait for an idle log again. */
interface Marking {
  readonly incoming: IncomingSnapshot;
  readonly loaded: LoadedGeneration;
  readonly done: StoreDone<CheckpointMeta>;
  stage: "unsent" | "sent" | "marked" | "named";
}

/** Manages the partial snapshot on disk and the steps of installing it. */
export class Installations {
  readonly #ports: GroupPorts;
  readonly #host: InstallHost;
  /** The partial snapshot that this process or an earlier one has received. */
  #incoming: IncomingSnapshot | undefined;
  /**
   * Callbacks waiting for the search for an earlier process's partial snapshot. Undefined after that search, because
   * any directory found later belongs to an aborted transfer.
   */
  #looking: (() => void)[] | undefined = [];
  #beginning = false;
  /** The snapshot that is being set up, and the older one whose chunks it reuses. */
  #preparing: IncomingSnapshot[] = [];
  /** The fully received snapshot that is being installed. */
  #installing: IncomingSnapshot | undefined;
  #marking: Marking | undefined;
  /** The highest generation number ever seen on disk. Its directory may still be in the middle of being deleted. */
  #newest = 0;
  #stopped = false;

  constructor(ports: GroupPorts, host: InstallHost) {
    this.#ports = ports;
    this.#host = host;
  }

  /**
   * Whether the state is being replaced, so that nothing of the old state may be reclaimed. A full disk is an exception
   * until the marker's write starts, because the marker may be waiting for the space that reclaiming frees.
   */
  get switching(): boolean {
    const stage = this.#marking?.stage;
    const { wal } = this.#ports;
    if (stage === undefined || !wal.isFull) return stage !== undefined;
    if (stage === "sent") return wal.stats().writingSinceMs !== undefined;
    return stage !== "unsent";
  }

  begin(manifest: Uint8Array, done: StoreDone<SnapshotInstaller>): void {
    const refuse = (failure: StoreFailure): void => done({ ok: false, failure });
    if (this.#beginning || this.#installing !== undefined || this.#stopped) {
      refuse({ code: "closed", message: "another snapshot is being taken" });
      return;
    }
    const rootBytes = new Uint8Array(manifest);
    const root = decodeRoot(rootBytes, this.#ports.group, this.#ports.crc32);
    if ("wrong" in root) {
      // The sender's manifest is invalid. That is not corruption on this node.
      const { message } = damage("the snapshot's manifest", root.wrong);
      refuse({ code: "closed", message });
      return;
    }
    const current = this.#incoming;
    const isSame =
      current?.isCounted === true && equalBytes(current.id, snapshotId(this.#ports, rootBytes));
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
          if (!result.ok) refuse(result.failure);
          return;
        }
        this.#incoming = result.value;
        done({ ok: true, value: this.#installer(result.value) });
      });
    });
  }

  tick(): void {
    if (this.#stopped) return;
    this.#giveUpPassed();
    const marking = this.#marking;
    if (marking === undefined || !this.#host.quiet()) return;
    if (marking.stage === "unsent") this.#mark(marking);
    else if (marking.stage === "named") this.#switch(marking);
  }

  /** Stops all writes and callbacks. What was received stays on disk for the next start. */
  stop(): void {
    this.#stopped = true;
    this.#incoming?.stop();
    for (const incoming of this.#preparing) incoming.stop();
  }

  #mark(marking: Marking): void {
    const { index, term } = marking.incoming.root.meta;
    const directory = marking.incoming.folder;
    const marker = { index, term, directory };
    const { wal, group } = this.#ports;
    const admission = wal.append(group, { snapshotMarker: marker }, (result) => {
      if (result.ok) this.#marked(marking);
      else this.#fail(marking, { ...result.failure });
    });
    if (admission === "accepted") marking.stage = "sent";
    else if (admission === "failed")
      this.#fail(marking, { code: "io", message: "the log is dead" });
  }

  /** Deletes a partial snapshot that is no longer needed because the node caught up through the log. */
  #giveUpPassed(): void {
    if (this.#beginning || this.#installing !== undefined) return;
    // No transfer is using a snapshot left by an earlier process, so having its last entry in the log is enough.
    if (this.#looking?.length === 0) this.#look(() => this.#giveUpIf((at) => this.#host.holds(at)));
    // Compare with the checkpoint and not with the start of the log, which does not advance on an idle node.
    const covered = this.#host.covered();
    this.#giveUpIf((at) => at.index <= covered);
  }

  #giveUpIf(isPassed: (last: CheckpointMeta) => boolean): void {
    const incoming = this.#incoming;
    if (incoming === undefined || !isPassed(incoming.root.meta)) return;
    this.#incoming = undefined;
    incoming.abort();
  }

  /** Hands over the partial snapshot of this process or an earlier one, if there is one. */
  #takeOlder(done: (older: IncomingSnapshot | undefined) => void): void {
    this.#look(() => {
      const incoming = this.#incoming;
      this.#incoming = undefined;
      done(incoming);
    });
  }

  /** On the first call, searches the disk for a partial snapshot of an earlier process. */
  #look(done: () => void): void {
    if (this.#looking === undefined) {
      done();
      return;
    }
    this.#looking.push(done);
    if (this.#looking.length > 1) return;
    const { disk, group, crc32 } = this.#ports;
    const end = (found: IncomingSnapshot | undefined): void => {
      const waiting = this.#looking ?? [];
      this.#looking = undefined;
      this.#incoming = found;
      for (const each of waiting) each();
    };
    disk.list(groupFolder(group), (listed) => {
      const names = listed.ok ? listed.value : [];
      const number = Math.max(0, ...names.map(({ name }) => numberInName("gen", name) ?? 0));
      this.#newest = number;
      if (number <= this.#host.generationNumber()) {
        end(undefined);
        return;
      }
      const folder = generationFolder(group, number);
      readWholeFile(disk, `${folder}/snapshot`, (read) => {
        const rootBytes = read.ok ? read.value : undefined;
        const root = rootBytes === undefined ? undefined : decodeRoot(rootBytes, group, crc32);
        if (this.#stopped) end(undefined);
        else if (rootBytes === undefined || root === undefined || "wrong" in root) {
          // Without a valid root, the directory's contents are unknown.
          disk.remove(folder, () => undefined);
          end(undefined);
        } else end(new IncomingSnapshot(this.#ports, { root, rootBytes }, number));
      });
    });
  }

  /** Resumes the older snapshot if it is the same one. Otherwise starts a new one and reuses the chunks they share. */
  #prepare(
    snapshot: { readonly root: SnapshotRoot; readonly rootBytes: Uint8Array },
    older: IncomingSnapshot | undefined,
    done: StoreDone<IncomingSnapshot>,
  ): void {
    const id = snapshotId(this.#ports, snapshot.rootBytes);
    if (older !== undefined && equalBytes(older.id, id)) {
      older.verify(() => done({ ok: true, value: older }));
      return;
    }
    this.#newest = Math.max(this.#newest, this.#host.generationNumber()) + 1;
    const incoming = new IncomingSnapshot(this.#ports, snapshot, this.#newest);
    this.#preparing.push(incoming);
    incoming.create((failure) => {
      if (failure !== undefined) {
        incoming.abort();
        // Free space for the next attempt. The older snapshot may be filling the disk, and it is no longer offered.
        if (failure.code === "no-space" && !this.#stopped) {
          if (older === undefined) this.#ports.reserve.release(() => undefined);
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
      chunkCount: incoming.pieces.count,
      get missingCount(): number {
        return incoming.missing;
      },
      nextMissing: (from) => incoming.nextMissing(from),
      accept: (number, bytes, done) =>
        incoming.accept(number, bytes, (result) => {
          // Free space for the next attempt: a lagging node with a full disk can recover only through a snapshot.
          const isFull = !result.ok && result.failure.code === "no-space";
          if (isFull && !this.#stopped) this.#ports.reserve.release(() => undefined);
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
    assert(incoming.missing === 0, "a snapshot is installed when every piece is here");
    const refuse = (failure: StoreFailure): void => {
      if (this.#incoming === incoming) this.#incoming = undefined;
      this.#installing = undefined;
      incoming.abort();
      done({ ok: false, failure });
    };
    if (this.#incoming !== incoming || this.#installing !== undefined) {
      done({ ok: false, failure: { code: "closed", message: "the snapshot was given up" } });
      return;
    }
    if (this.#host.holds(incoming.root.meta)) {
      // Replacing the log would discard entries that this node has acknowledged.
      refuse({ code: "closed", message: "the log has the snapshot's last entry already" });
      return;
    }
    this.#installing = incoming;
    incoming.finish((failure) => {
      if (failure !== undefined) {
        this.#settleFailure(failure, refuse, done);
        return;
      }
      const which = { number: incoming.generation, receiving: true };
      loadGeneration(this.#ports, which, (loaded) => {
        const { root } = incoming;
        const wrong = loaded.ok ? contentProblem(root, loaded.value) : loaded.failure.message;
        if (!loaded.ok && loaded.failure.code !== "damaged") {
          this.#settleFailure(loaded.failure, refuse, done);
        } else if (!loaded.ok || wrong !== undefined) {
          refuse({ code: "closed", message: `the snapshot cannot be used: ${wrong}` });
        } else if (!this.#stopped) {
          this.#marking = { incoming, loaded: loaded.value, done, stage: "unsent" };
          this.tick();
        }
      });
    });
  }

  #settleFailure(
    failure: StoreFailure,
    refuse: (failure: StoreFailure) => void,
    done: StoreDone<CheckpointMeta>,
  ): void {
    if (failure.code === "no-space") {
      // Everything received is kept, so the caller can retry the install.
      this.#installing = undefined;
      done({ ok: false, failure });
      return;
    }
    refuse(failure);
    this.#host.failed(failure);
  }

  /** The WAL now names the new directory, so the install can no longer be undone. */
  #marked(marking: Marking): void {
    marking.stage = "marked";
    this.#name(marking, (failure) => {
      if (failure?.code !== "no-space") this.#named(marking, failure);
      else {
        // The snapshot filled the disk. Once `current` is written, deleting the old state frees space again.
        this.#ports.reserve.release((freed) => {
          if (freed) this.#name(marking, (again) => this.#named(marking, again));
          else this.#named(marking, failure);
        });
      }
    });
  }

  #name(marking: Marking, done: StepDone): void {
    if (!this.#stopped) writeCurrent(this.#ports, marking.incoming.generation, done);
  }

  #named(marking: Marking, failure: StoreFailure | undefined): void {
    if (this.#stopped) return;
    if (failure !== undefined) {
      this.#fail(marking, { code: "io", message: failure.message });
      return;
    }
    marking.stage = "named";
    this.tick();
  }

  /**
   * Switches to the new state. The log must be idle again first: a vote or term may have been appended after the
   * marker, and Raft holds back its messages to peers until that append completes.
   */
  #switch(marking: Marking): void {
    const { incoming, loaded, done } = marking;
    const old = this.#host.generationNumber();
    this.#marking = undefined;
    this.#installing = undefined;
    this.#incoming = undefined;
    this.#host.installed(loaded);
    const { disk, group } = this.#ports;
    disk.remove(generationFolder(group, old), () => undefined);
    done({ ok: true, value: incoming.root.meta });
  }

  #fail(marking: Marking, failure: StoreFailure): void {
    if (this.#stopped) return;
    marking.done({ ok: false, failure });
    if (failure.code !== "closed") this.#host.failed(failure);
  }
}

/** Returns why the received state differs from what its root describes, or undefined if it matches. */
function contentProblem(root: SnapshotRoot, loaded: LoadedGeneration): string | undefined {
  const meta = loaded.generation.meta;
  if (meta === undefined) return "it has no checkpoint";
  const same = meta.index === root.meta.index && meta.term === root.meta.term;
  const problem = damage(loaded.generation.folder, "its checkpoint is of another index");
  return same && equalBytes(meta.membership, root.meta.membership) ? undefined : problem.message;
}
