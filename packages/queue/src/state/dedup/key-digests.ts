/**
 * A checksum, for each hour, of the deduplication keys that have left the request ledger. It is replicated state.
 *
 * The archive that holds those keys is not in a checkpoint, and its files may be missing, corrupt or thinned out by
 * eviction. A replica that loads a checkpoint subtracts each period that it restores from a copy of these digests. An
 * hour whose digest reaches zero is complete, so a key that the archive lacks was never sent in that hour.
 *
 * A digest is the sum of the first 32 bits of the records' hashes.
 */
import { ByteReader, type ByteWriter } from "@kqueuey/base";
import { wordAt } from "../../format/keys.ts";
import { type ArchivedPeriod, skipRecord } from "./archived-period.ts";
import { KEY_WINDOW_MS, keyLifetimeOf } from "./dedup-key-archive.ts";

/** The digests of the hours in which keys were recorded. */
export class KeyDigests {
  /** The cluster time up to which there may have been keys that no digest covers. */
  #uncoveredUntil = 0;
  /** The digests other than zero, by the start of their hour. */
  readonly #hours = new Map<number, number>();

  /** The cluster time of the latest key that has not been subtracted, or a later time. */
  get latestTime(): number {
    return Math.max(this.#uncoveredUntil, ...Array.from(this.#hours.keys(), latestTimeOf));
  }

  /** Adds the digest of a period, or subtracts it if it is negative. */
  add(startedAt: number, digest: number): void {
    const hour = keyLifetimeOf({ startedAt }).startedAt;
    const sum = ((this.#hours.get(hour) ?? 0) + digest) >>> 0;
    if (sum === 0) this.#hours.delete(hour);
    else this.#hours.set(hour, sum);
  }

  /** Drops the hours whose keys the archive no longer keeps. */
  expire(now: number): void {
    for (const startedAt of this.#hours.keys()) {
      if (now <= keyLifetimeOf({ startedAt }).expiresAt) continue;
      this.#hours.delete(startedAt);
      this.#uncoveredUntil = Math.max(this.#uncoveredUntil, latestTimeOf(startedAt));
    }
  }

  /** Drops all digests, and assumes that there were keys up to this time. */
  reset(uncoveredUntil: number): void {
    this.#uncoveredUntil = uncoveredUntil;
    this.#hours.clear();
  }

  copy(): KeyDigests {
    const copy = new KeyDigests();
    copy.reset(this.#uncoveredUntil);
    for (const [hour, digest] of this.#hours) copy.add(hour, digest);
    return copy;
  }

  encode(writer: ByteWriter): void {
    writer.u48(this.#uncoveredUntil);
    writer.u8(this.#hours.size);
    for (const [hour, digest] of this.#hours) {
      writer.u48(hour);
      writer.u32(digest);
    }
  }

  decode(reader: ByteReader): void {
    this.reset(reader.u48());
    for (let left = reader.u8(); left > 0; left--) this.add(reader.u48(), reader.u32());
  }
}

/** Returns the digest of a well-formed period of keys. */
export function digestOf({ chunks }: ArchivedPeriod): number {
  let digest = 0;
  for (const chunk of chunks) {
    for (const reader = new ByteReader(chunk); reader.remaining > 0; skipRecord(reader))
      digest = (digest + wordAt(chunk, reader.position)) >>> 0;
  }
  return digest;
}

/** An hour expires one window after the last key that its periods can hold. */
function latestTimeOf(startedAt: number): number {
  return keyLifetimeOf({ startedAt }).expiresAt - KEY_WINDOW_MS;
}
