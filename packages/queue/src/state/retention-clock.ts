/**
 * The clock of retention periods: cluster time without the outages, in seconds. Retention deletes the messages that no
 * worker wanted, and a worker cannot receive during an outage. Messages keep their enqueue time in cluster time, so an
 * outage changes no message, and this class converts between the two clocks.
 *
 *     u16 count · for each outage, u32 reading · u32 skipped seconds
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";

/** The shortest time between two entries that is an outage. A group with messages writes one every ten seconds. */
export const OUTAGE_MS_MIN = 300_000;
/** Beyond this number, the oldest outage is merged into the next one, which only keeps old messages for longer. */
export const OUTAGES_MAX = 1_024;

interface Outage {
  /** The reading at which the retention clock was paused. */
  readonly reading: number;
  /** The length of this outage and of all earlier ones. */
  readonly skipped: number;
}

/** The outages of one Raft group. */
export class RetentionClock {
  readonly #outages: Outage[] = [];

  /** Records that the group was out of service between two cluster times, unless that period is short. */
  skip(fromMs: number, untilMs: number): void {
    if (untilMs - fromMs < OUTAGE_MS_MIN) return;
    const reading = this.#readingAt(Math.floor(fromMs / 1_000));
    this.#outages.push({ reading, skipped: Math.floor(untilMs / 1_000) - reading });
    if (this.#outages.length > OUTAGES_MAX) this.#outages.shift();
  }

  /** Returns the first cluster second that is `seconds` of service after `second`, or before it if they are negative. */
  add(second: number, seconds: number): number {
    if (this.#outages.length === 0) return second + seconds;
    const reading = this.#readingAt(second) + seconds;
    return reading + this.#skippedBy(this.#countWhile((outage) => outage.reading < reading));
  }

  /** Returns how many of the seconds since the cluster second `second` belong to outages. */
  skippedSince(second: number): number {
    if (this.#outages.length === 0) return 0;
    return this.#skippedBy(this.#outages.length) - (second - this.#readingAt(second));
  }

  encode(writer: ByteWriter): void {
    writer.u16(this.#outages.length);
    for (const { reading, skipped } of this.#outages) {
      writer.u32(reading);
      writer.u32(skipped);
    }
  }

  /** Reads the outages of a checkpoint. Malformed fields fail the reader. */
  decode(reader: ByteReader): void {
    const count = reader.u16();
    if (count > OUTAGES_MAX) reader.fail();
    let previous: Outage = { reading: 0, skipped: 0 };
    for (let i = 0; i < count && reader.ok; i++) {
      const outage = { reading: reader.u32(), skipped: reader.u32() };
      if (outage.reading < previous.reading || outage.skipped <= previous.skipped) reader.fail();
      this.#outages.push(outage);
      previous = outage;
    }
  }

  #readingAt(second: number): number {
    const ended = this.#countWhile(({ reading, skipped }) => reading + skipped <= second);
    const nextStop = this.#outages[ended]?.reading ?? Number.POSITIVE_INFINITY;
    return Math.min(second - this.#skippedBy(ended), nextStop);
  }

  #skippedBy(count: number): number {
    return count === 0 ? 0 : (this.#outages[count - 1]?.skipped ?? 0);
  }

  /** Counts the outages that satisfy a condition, which must hold for a prefix of them. */
  #countWhile(holds: (outage: Outage) => boolean): number {
    let low = 0;
    let high = this.#outages.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const outage = this.#outages[middle];
      if (outage !== undefined && holds(outage)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
