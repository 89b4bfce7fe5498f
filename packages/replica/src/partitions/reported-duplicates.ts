/**
 * Remembers the duplicates that partitions have reported for a batch that then failed at another partition. A partition
 * replays its outcome to a retry, but no longer knows which messages were duplicates. The broker itself retries a
 * publish whose topic has just changed, so without this record the result would depend on the partitions.
 */
import { RecentMap, toHex } from "@kqueuey/base";
import { requestIdBytes } from "@kqueuey/queue";
import type { SentMessage } from "../api/engine-request.ts";

const BATCHES_MAX = 100;

/** The duplicates of the most recent batches that have failed at one node. */
export class ReportedDuplicates {
  /** For each request id, the sequence numbers of the originals by the positions of their duplicates. */
  #batches: RecentMap<string, ReadonlyMap<number, number>> | undefined;

  /** Records the results that a failed send had obtained. */
  record(command: Uint8Array, results: readonly (SentMessage | undefined)[]): void {
    const id = requestIdBytes(command);
    const duplicates = results.flatMap((result, position): [number, number][] =>
      result?.isDuplicate === true ? [[position, result.sequence]] : [],
    );
    if (id === undefined || duplicates.length === 0) return;
    this.#batches ??= new RecentMap(BATCHES_MAX);
    this.#batches.set(toHex(id), new Map(duplicates));
  }

  /** Returns the results of a send, with the duplicates that an earlier attempt has found. */
  restore<Result extends SentMessage | undefined>(
    command: Uint8Array,
    results: readonly Result[],
  ): readonly Result[] {
    const id = this.#batches && requestIdBytes(command);
    const duplicates = id && this.#batches?.get(toHex(id));
    if (duplicates === undefined) return results;
    return results.map((result, position) =>
      result !== undefined && duplicates.get(position) === result.sequence
        ? { ...result, isDuplicate: true }
        : result,
    );
  }
}
