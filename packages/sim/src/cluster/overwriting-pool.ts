/**
 * The buffer pool of a simulated process. It pools buffers of every size and overwrites each slab as soon as it is
 * free, so that a use after the last release corrupts an entry or a body, which the checkers then report.
 */
import { assert, BufferPool, equalBytes, must } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { EngineReply, NodeEngine } from "@kqueuey/replica";

const GARBAGE = 0xdb;
/** A response counts as being written to its client until this many later ones have been produced. */
const WRITING_MAX = 4;

type Records = readonly Uint8Array[];

/** Copies data into and out of one process's pooled memory, as its sockets would. */
export class OverwritingPool {
  readonly buffers: BufferPool = new BufferPool({
    slabBytesMin: 0,
    freeBytesMax: 8 * 1024,
    create: (length) => new Uint8Array(length).fill(GARBAGE),
    onFree: (slab) => slab.fill(GARBAGE),
  });
  readonly #writing: { readonly records: Records; readonly copies: Records }[] = [];

  /** Returns a pooled copy of a frame from the network. */
  readFrame(frame: Uint8Array): Uint8Array {
    const pooled = this.buffers.allocate(frame.length);
    pooled.set(frame);
    return pooled;
  }

  /** Returns a copy of an applied entry, which the checkers may keep. */
  copyEntry(entry: Entry): Entry {
    return { ...entry, data: entry.data.slice() };
  }

  /** Returns the client's copy of a reply. It also releases an earlier response, which must still be unchanged. */
  writeReply(reply: EngineReply, engine: Pick<NodeEngine, "released">): EngineReply {
    if (reply.kind !== "granted" || reply.records.length === 0) return reply;
    const copies = reply.records.map((record) => record.slice());
    this.#writing.push({ records: reply.records, copies });
    for (const written of this.#writing.splice(0, this.#writing.length - WRITING_MAX)) {
      const isUnchanged = written.records.every((record, at) =>
        equalBytes(record, must(written.copies[at], "a copy")),
      );
      assert(isUnchanged, "the bodies of a response changed before they were released");
      engine.released(written.records);
    }
    return { ...reply, records: copies };
  }
}
