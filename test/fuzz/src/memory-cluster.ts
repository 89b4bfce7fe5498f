/**
 * A cluster of three engines with in-memory disks and virtual time. Tests can record the frames between the nodes and
 * inject arbitrary ones. The cluster injects no faults itself.
 */
import { assert, type GroupId, groupId, monotonic, nodeId, Prng, wallTime } from "@kqueuey/base";
import { type EngineReply, type EngineRequest, NodeEngine } from "@kqueuey/replica";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { crc32, digest16 } from "../../../packages/sim/src/digests.ts";
import { concatBytes } from "./samples.ts";

/** The cluster's only Raft group. */
export const GROUP: GroupId = groupId(0);
const TICK_MS = 10;
const WALL_MS = 1_700_000_000_000;
const IDS: readonly number[] = [1, 2, 3];

interface Frame {
  readonly from: number;
  readonly to: number;
  readonly bytes: Uint8Array;
}

/** Runs three `NodeEngine` instances and carries the frames between them. */
export class MemoryCluster {
  /** The main-channel frames that were delivered while `recording` was on. */
  readonly recorded: Frame[] = [];
  /** The first fatal error of any engine, if there was one. */
  fatalError: string | undefined;
  recording = true;
  readonly #engines = new Map<number, NodeEngine>();
  readonly #disks = new Map<number, MemoryDisk>();
  #frames: Frame[] = [];
  #nowMs = 0;

  constructor(seed: number) {
    const random = new Prng(seed);
    for (const id of IDS) this.#engines.set(id, this.#makeEngine(id, random.fork()));
    for (const engine of this.#engines.values()) engine.open(monotonic(0), wallTime(WALL_MS));
    for (const from of IDS) {
      for (const to of IDS) {
        if (from !== to) this.engine(from).onPeerUp(nodeId(to), "main");
      }
    }
  }

  engine(id: number): NodeEngine {
    const engine = this.#engines.get(id);
    assert(engine !== undefined, "the node id is 1, 2 or 3");
    return engine;
  }

  /** The id of the leader with the highest term, or 0 if there is no leader. */
  get leader(): number {
    let best = { id: 0, term: -1 };
    for (const id of IDS) {
      const role = this.engine(id).replica(GROUP)?.role;
      if (role?.role === "leader" && role.term > best.term) best = { id, term: role.term };
    }
    return best.id;
  }

  /** Advances virtual time and processes everything that becomes due. */
  run(durationMs: number): void {
    const end = this.#nowMs + durationMs;
    while (this.#nowMs < end && this.fatalError === undefined) {
      this.#nowMs += TICK_MS;
      // Several rounds let a request and its response complete within one tick.
      for (let round = 0; round < 4; round++) this.#round();
    }
  }

  /** Runs until `condition` holds. Returns false if it does not hold within `limitMs`. */
  runUntil(condition: () => boolean, limitMs: number): boolean {
    const end = this.#nowMs + limitMs;
    while (!condition() && this.#nowMs < end && this.fatalError === undefined) this.run(TICK_MS);
    return condition();
  }

  /** Delivers `bytes` to node `to` as a frame from node `from`. */
  injectFrame(from: number, to: number, bytes: Uint8Array): void {
    this.engine(to).onFrame(nodeId(from), "main", bytes);
  }

  /** Submits a request to node `at` and returns the reply, or undefined if none arrives within `limitMs`. */
  request(at: number, request: EngineRequest, limitMs: number): EngineReply | undefined {
    let response: EngineReply | undefined;
    this.engine(at).call(GROUP, request, (reply) => {
      response = reply;
    });
    this.runUntil(() => response !== undefined, limitMs);
    return response;
  }

  #round(): void {
    for (const disk of this.#disks.values()) disk.run();
    const frames = this.#frames;
    this.#frames = [];
    for (const frame of frames) {
      if (this.recording) this.recorded.push(frame);
      this.engine(frame.to).onFrame(nodeId(frame.from), "main", frame.bytes);
    }
    for (const engine of this.#engines.values()) {
      engine.run(monotonic(this.#nowMs), wallTime(WALL_MS + this.#nowMs));
    }
  }

  #makeEngine(id: number, random: Prng): NodeEngine {
    const disk = new MemoryDisk();
    this.#disks.set(id, disk);
    return new NodeEngine(
      {
        id: nodeId(id),
        clusterId: new Uint8Array(16).fill(7),
        initialMembers: IDS.map(nodeId),
        bootstrap: false,
        raft: {},
        limits: {
          waitingPollsMax: 100,
          proposedBytesMax: 1_048_576,
          checkpointEveryBytes: 65_536,
          slowSyncMs: 600,
        },
        store: { retainedBytesMax: 65_536, cacheBytesMax: 65_536 },
        walSegmentBytes: 262_144,
        walSyncMode: () => "dsync",
        requestTimeoutMs: 5_000,
        callsMax: 1_000,
        clientUrl: () => `memory://${id}`,
      },
      {
        disk,
        crc32,
        digest: digest16,
        random,
        calendar: { next: () => undefined },
        randomBytes: (count) => Uint8Array.from({ length: count }, () => random.nextU32() & 0xff),
        net: {
          send: (to, channel, frame) => {
            if (channel === "main") this.#frames.push({ from: id, to, bytes: concatBytes(frame) });
            return true;
          },
        },
        wake: () => undefined,
      },
      {
        fatal: (reason) => {
          this.fatalError ??= `node ${id}: ${reason}`;
        },
        openRejected: (rejection) => {
          this.fatalError ??= `node ${id} rejected its data directory: ${rejection.kind}`;
        },
        log: () => undefined,
        roleChanged: () => undefined,
      },
    );
  }
}
