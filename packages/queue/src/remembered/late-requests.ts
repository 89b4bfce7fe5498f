/**
 * The request archive, which recognises late retries: request ids for five more minutes, and the deduplication keys of
 * standard queues for a day.
 *
 * The request ledger is replicated state and drops a request id after one to two minutes. Each generation of the ledger
 * is copied here before that happens. The archive is not replicated state and is never read while a command is applied.
 * Instead the leader consults it before proposing, so a late retry never enters the Raft log and cannot make replicas
 * diverge.
 *
 * Only commands that must not run twice are archived. Repeating a receive or most settle commands is harmless, and a
 * FIFO queue tracks its own deduplication ids. Every replica archives the same records from the same generations.
 */
import { ByteReader, type ByteWriter } from "@kqueuey/base";
import { COMMAND } from "../commands/command.ts";
import { FoundRecords, RecordGatherer, type RequestAge } from "./request-age.ts";
import { isKeyHash } from "./request-hash.ts";
import { SentKeys } from "./sent-keys.ts";

/** How long clients keep retrying: typically five attempts of one minute each. */
export const RETRY_WINDOW_MS = 300_000;
/** Above this size the oldest generations are evicted early. It is enough for 25,000 individual sends per second. */
export const LATE_BYTES_MAX: number = 256 * 1024 * 1024;
const LEDGER_HASH_BYTES = 16;

const HARMLESS: ReadonlySet<number> = new Set([
  COMMAND.receive,
  COMMAND.tombstone,
  COMMAND.extend,
  COMMAND.release,
  COMMAND.undelivered,
  COMMAND.sendFifo,
]);

/** A generation of the request ledger that accepts no more records. */
export interface Ended {
  /** With `endedAt`, the range of cluster time that contains its records. */
  readonly startedAt: number;
  readonly endedAt: number;
  readonly chunks: readonly { readonly records: ByteWriter }[];
  find(hash: Uint8Array): Uint8Array | undefined;
}

interface Age {
  readonly startedAt: number;
  readonly endedAt: number;
  readonly records: FoundRecords;
}

/** A generation that is being copied into the archive. */
interface Source {
  readonly from: Ended;
  readonly into: Age;
  readonly keys: Uint8Array[];
  readonly calls: RecordGatherer;
  readonly keyed: RecordGatherer;
  /** The index of the next chunk to copy. */
  next: number;
}

/** Keeps the outcomes of commands after the request ledger has dropped them. */
export class LateRequests {
  readonly #bytesMax: number;
  /** Oldest first. */
  readonly #ages: Age[] = [];
  readonly #keys = new SentKeys();
  /** The generations that are being archived, one chunk at a time, oldest first. */
  readonly #sources: Source[] = [];

  constructor(bytesMax: number = LATE_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#ageBytes + this.#keys.bytes;
  }

  get #ageBytes(): number {
    let bytes = 0;
    for (const { records } of this.#ages) bytes += records.bytes;
    return bytes;
  }

  /** Returns a command's retry record, or undefined if it is unknown or the command is safe to repeat. */
  find(hash: Uint8Array): Uint8Array | undefined {
    for (const { from } of this.#sources) {
      const record = from.find(hash);
      if (record !== undefined) return harmful(record);
    }
    if (isKeyHash(hash)) return this.#keys.find(hash);
    for (let i = this.#ages.length - 1; i >= 0; i--) {
      const record = this.#ages[i]?.records.find(hash);
      if (record !== undefined) return record;
    }
    return undefined;
  }

  /**
   * Yields the completely archived generations, oldest first. Each call also archives a chunk, so polling makes
   * progress.
   */
  *finished(): Iterable<RequestAge> {
    this.takeOver();
    for (const age of this.#ages) {
      if (this.#sources.some(({ into }) => into === age)) continue;
      const { startedAt, endedAt, records } = age;
      yield { of: "calls", startedAt, endedAt, chunks: records.chunks };
    }
    yield* this.#keys.ages();
  }

  /**
   * Adds a generation that this or another replica archived, unless it is already present. Returns false if it is
   * malformed.
   */
  recall(age: RequestAge): boolean {
    const { startedAt, endedAt, chunks } = age;
    if (age.of === "keys") {
      // A generation that is still being archived will be complete soon, so it is not added.
      return this.#sources.some(({ from }) => from.startedAt === startedAt) || this.#keys.add(age);
    }
    if (this.#ages.some((each) => each.startedAt === startedAt)) return true;
    const records = new FoundRecords();
    if (!chunks.every((chunk) => records.add(chunk))) return false;
    this.#insert({ startedAt, endedAt, records });
    return true;
  }

  /** Starts archiving a closed generation. It is copied incrementally, and the ledger may drop its own reference. */
  follow(from: Ended): void {
    const known = this.#ages.findIndex((age) => age.startedAt === from.startedAt);
    if (known >= 0) this.#ages.splice(known, 1);
    const { startedAt, endedAt } = from;
    const into: Age = { startedAt, endedAt, records: new FoundRecords() };
    const keys: Uint8Array[] = [];
    const hasKeys = this.#keys.has(startedAt);
    this.#insert(into);
    this.#sources.push({
      from,
      into,
      keys,
      calls: new RecordGatherer((chunk) => into.records.add(chunk)),
      keyed: new RecordGatherer((chunk) => {
        // Index each chunk as it is produced. Indexing all at the end would stall every replica at the same entry.
        if (!hasKeys && this.#keys.addChunk(startedAt, chunk)) keys.push(chunk);
      }),
      next: 0,
    });
  }

  /** Called for every entry: archives one chunk and evicts what is too old or exceeds the size limit. */
  advance(now: number): void {
    this.takeOver();
    this.#keys.forget(now);
    const [oldest] = this.#ages;
    if (oldest === undefined || oldest === this.#sources[0]?.into) return;
    if (now - oldest.endedAt > RETRY_WINDOW_MS || this.#ageBytes > this.#bytesMax) {
      this.#ages.shift();
    }
  }

  /** Archives one chunk. The ledger also calls this for each new chunk, so archiving keeps pace with its growth. */
  takeOver(): void {
    const [source] = this.#sources;
    if (source === undefined) return;
    const { from, keys, calls, keyed } = source;
    const chunk = from.chunks[source.next];
    source.next += 1;
    if (chunk !== undefined) copyRecords(chunk.records.view(), source);
    if (source.next < from.chunks.length) return;
    calls.end();
    keyed.end();
    const { startedAt, endedAt } = from;
    if (keys.length > 0) this.#keys.end({ of: "keys", startedAt, endedAt, chunks: keys });
    this.#sources.shift();
  }

  #insert(age: Age): void {
    this.#ages.push(age);
    this.#ages.sort((a, b) => a.startedAt - b.startedAt);
  }
}

/** Returns the record, or undefined if its command is safe to repeat. */
export function harmful(record: Uint8Array): Uint8Array | undefined {
  return HARMLESS.has(record[0] ?? 0) ? undefined : record;
}

function copyRecords(records: Uint8Array, { calls, keyed }: Source): void {
  const reader = new ByteReader(records);
  while (reader.remaining > 0) {
    const hash = reader.raw(LEDGER_HASH_BYTES);
    const outcome = reader.raw(reader.u16());
    if (HARMLESS.has(outcome[0] ?? 0)) continue;
    if (isKeyHash(hash)) keyed.add(hash, outcome);
    else calls.add(hash, outcome);
  }
}
