/**
 * Receiving snapshots, one at a time, and making one the group's state:
 *
 *     files synced -> read back as a checkpoint -> marker in the log -> named current -> log quiet -> in use
 *
 * Before the marker is durable a crash leaves the old state and a folder that a later transfer may go on
 * with; after it, the new one, whose folder the marker names.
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

export interface InstallHost {
  /** The generation in use. */
  generationNumber(): number;
  /** The last entry that the newest checkpoint has. */
  covered(): number;
  /** Whether the log has this very entry. */
  holds(point: { readonly index: LogIndex; readonly term: Term }): boolean;
  /** Whether nothing is on its way into the log. */
  quiet(): boolean;
  /** The snapshot is this group's state now. */
  installed(loaded: LoadedGeneration): void;
  failed(failure: StoreFailure): void;
}

/** Waits for the log to be quiet, to take the marker, and to be quiet again. */
interface Marking {
  readonly incoming: IncomingSnapshot;
  readonly loaded: LoadedGeneration;
  readonly done: StoreDone<CheckpointMeta>;
  stage: "unsent" | "sent" | "marked" | "named";
}

export class Installations {
  readonly #ports: GroupPorts;
  readonly #host: InstallHost;
  /** Half received, by this process or an earlier one. */
  #incoming: IncomingSnapshot | undefined;
  /** Who waits to know what an earlier process left. Undefined once it is known: what lies there since was given up. */
  #looking: (() => void)[] | undefined = [];
  #beginning = false;
  /** What is being begun, and the older one whose pieces it takes. */
  #preparing: IncomingSnapshot[] = [];
  /** Every piece is here, and it is on its way to be the state. */
  #installing: IncomingSnapshot | undefined;
  #marking: Marking | undefined;
  /** Newest generation whose folder was ever seen here. It may still be on its way out, file by file. */
  #newest = 0;
  #stopped = false;

  constructor(ports: GroupPorts, host: InstallHost) {
    this.#ports = ports;
    this.#host = host;
  }

  /**
   * The state is being replaced: nothing of the old one may be given up any more. But on a full disk the marker may
   * wait in the log for the very room that the old state gives back, which is in use until the marker is written.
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
      // Not this node's damage: what arrived is no snapshot.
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
          // What was received before stays in hand: a file of it may be open, and only who has it closes that.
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

  /** Nothing more is written or reported; what was received stays for the next start. */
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

  /** A node may catch up by its log: what it received until then is of no use any more, and takes room. */
  #giveUpPassed(): void {
    if (this.#beginning || this.#installing !== undefined) return;
    // Nobody takes what an earlier process left, so that its last entry in the log is enough to do without it.
    if (this.#looking?.length === 0) this.#look(() => this.#giveUpIf((at) => this.#host.holds(at)));
    // Not when the log begins after it: an idle node's log goes on beginning where it did.
    const covered = this.#host.covered();
    this.#giveUpIf((at) => at.index <= covered);
  }

  #giveUpIf(isPassed: (last: CheckpointMeta) => boolean): void {
    const incoming = this.#incoming;
    if (incoming === undefined || !isPassed(incoming.root.meta)) return;
    this.#incoming = undefined;
    incoming.abort();
  }

  /** A half received snapshot of this process or an earlier one. */
  #takeOlder(done: (older: IncomingSnapshot | undefined) => void): void {
    this.#look(() => {
      const incoming = this.#incoming;
      this.#incoming = undefined;
      done(incoming);
    });
  }

  /** Finds what an earlier process received, the first time. */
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
          // Nothing says what is in it.
          disk.remove(folder, () => undefined);
          end(undefined);
        } else end(new IncomingSnapshot(this.#ports, { root, rootBytes }, number));
      });
    });
  }

  /** Goes on with the older one if it is the same, else begins anew with the pieces that they share. */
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
        // The older one may have taken the last room, and is offered no more.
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
          // For the next try: a node that is behind on a full disk gets room by nothing but a snapshot.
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
      // Replacing the log would take away entries that this node has acknowledged.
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
      // Everything received stays: it can be asked again.
      this.#installing = undefined;
      done({ ok: false, failure });
      return;
    }
    refuse(failure);
    this.#host.failed(failure);
  }

  /** The log names the new folder: from here on there is no way back. */
  #marked(marking: Marking): void {
    marking.stage = "marked";
    this.#name(marking, (failure) => {
      if (failure?.code !== "no-space") this.#named(marking, failure);
      else {
        // The snapshot took the last room, and the state that it replaces has it back once this is written.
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
   * Not before the log is quiet again: a vote or a term may have followed the marker into it, and who asked
   * for that waits for the answer, with all that it has to say to its peers.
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

/** Why what was received is not the state that its root announced. */
function contentProblem(root: SnapshotRoot, loaded: LoadedGeneration): string | undefined {
  const meta = loaded.generation.meta;
  if (meta === undefined) return "it has no checkpoint";
  const same = meta.index === root.meta.index && meta.term === root.meta.term;
  const problem = damage(loaded.generation.folder, "its checkpoint is of another index");
  return same && equalBytes(meta.membership, root.meta.membership) ? undefined : problem.message;
}
