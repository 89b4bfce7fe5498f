/**
 * A peer network that delivers frames one hop at a time, without advancing the clock. A caller resumes between two
 * hops, so its next call races with the cluster's background work, as it does on a real network.
 */

/** The number of hops by which the frames for the slow node are late while other frames are in flight. */
const SLOW_HOPS = 40;

interface Frame {
  readonly deliver: () => void;
  readonly from: number;
  readonly to: number;
  readonly sentAtHop: number;
}

/** Holds the frames in flight. The frames for one node stay in order. */
export class StepwiseNetwork {
  /** The node that gets its frames late, or 0 for none. Its replicas are stale, and the groups that it leads lag. */
  slowNode = 0;
  #frames: Frame[] = [];
  #hops = 0;

  /** Takes a frame from its sender. */
  carry(deliver: () => void, from: number, to: number): void {
    this.#frames.push({ deliver, from, to, sentAtHop: this.#hops });
  }

  /** Loses the frames of a node that was killed, because no frame can arrive after its connection has closed. */
  dropFramesFrom(node: number): void {
    this.#frames = this.#frames.filter(({ from }) => from !== node);
  }

  /** Delivers the frames that are due, or all frames if none is due. Returns false if no frame was in flight. */
  hop(): boolean {
    const frames = this.#frames;
    this.#hops += 1;
    const isLate = ({ to, sentAtHop }: Frame): boolean =>
      to === this.slowNode && this.#hops - sentAtHop < SLOW_HOPS;
    const due = frames.filter((frame) => !isLate(frame));
    this.#frames = due.length > 0 ? frames.filter(isLate) : [];
    for (const { deliver } of due.length > 0 ? due : frames) deliver();
    return frames.length > 0;
  }
}
