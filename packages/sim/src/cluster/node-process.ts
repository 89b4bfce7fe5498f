/**
 * One process of a simulated node: the real engine on a simulated disk, network and clock. The process can be paused,
 * and it can crash between any two effects (disk or network requests), in which case no later effect happens.
 */

import type { ClusterTimeMs, GroupId, MonotonicMs, NodeId, Prng, WallTimeMs } from "@kqueuey/base";
import { assert } from "@kqueuey/base";
import type {
  Channel,
  EnginePorts,
  EngineReply,
  EngineRequest,
  NodeConfig,
  NodeEngine,
  NodeEvents,
  Replica,
} from "@kqueuey/replica";
import { crc32, digest16 } from "../digests.ts";
import type { CrashKind, SimulatedDisk } from "../disk/disk.ts";
import type { World } from "../world.ts";
import { CALENDAR } from "./calendar.ts";
import type { NodeClocks } from "./clocks.ts";
import type { Receiver, SimNetwork } from "./network.ts";
import type { OverwritingPool } from "./overwriting-pool.ts";
import { checkSkippedWork, recordDirectCalls } from "./skipped-work.ts";
import { TOPIC_PORTS } from "./topic-ports.ts";

/** The interval at which an engine that does not sleep is run with the current time, in ms. */
const TICK_MS = 10;
/** A pending timer is postponed by at least this much or not at all, as in the server. */
const POSTPONEMENT_MS_MIN = 20;

/** The environment of a process. */
export interface ProcessHost {
  readonly world: World;
  readonly network: SimNetwork;
  readonly disk: SimulatedDisk;
  readonly clocks: NodeClocks;
  readonly random: Prng;
  readonly config: NodeConfig;
  readonly events: NodeEvents;
  readonly pool?: OverwritingPool | undefined;
  /** These ports replace the simple substitutes for the code of the server. */
  readonly ports?: Partial<EnginePorts> | undefined;
  /** If true, the engine runs only when it is woken or has slept for as long as it asked, as in a server. */
  readonly sleeps: boolean;
  /** Whether to look for skipped work after each run. See skipped-work.ts. */
  readonly checksScheduling: boolean;
  readonly createEngine: (...args: ConstructorParameters<typeof NodeEngine>) => NodeEngine;
  /** Called after each step of the engine. */
  stepped(): void;
  /** Called when the process reaches its scheduled crash point. The host must then crash it immediately. */
  reachedCrashPoint(kind: CrashKind): void;
}

/**
 * The client endpoint of a node's engine. The responses of a crashed process are dropped. The responses of a paused
 * process are held until it resumes.
 */
export interface EngineEndpoint {
  call(group: GroupId, request: EngineRequest, done: (reply: EngineReply) => void): number;
  cancel(handle: number): void;
  replica(group: GroupId): Replica | undefined;
  /** Returns the node's current estimate of cluster time, by its own clock. */
  clusterNow(group: GroupId): ClusterTimeMs | undefined;
}

type State =
  | { readonly kind: "running" }
  /** The process is suspended. `late` holds clock readings from before the pause, which it uses when it resumes. */
  | { readonly kind: "paused"; readonly late: Readings | undefined }
  /** The process has crashed or exited, and anything that it still emits is ignored. */
  | { readonly kind: "ended" };

interface Readings {
  readonly ms: MonotonicMs;
  readonly wallMs: WallTimeMs;
}

/** A scheduled crash, which happens before the `left`th effect from now. */
interface ArmedCrash {
  left: number;
  readonly kind: CrashKind;
}

/** Runs one node's engine and injects pauses, stalls and crashes into it. */
export class NodeProcess {
  readonly id: NodeId;
  readonly engine: NodeEngine;
  readonly endpoint: EngineEndpoint;
  readonly #host: ProcessHost;
  #state: State = { kind: "running" };
  #scheduled = false;
  /** The true time at which a sleeping engine runs next. */
  #dueMs = 0;
  /** Whether a run was requested during a pause. */
  #woken = false;
  /** The inputs and outputs held back during a pause, in order. */
  readonly #held: (() => void)[] = [];
  #armed: ArmedCrash | undefined;
  /** The length of the stall between the next clock reading and its use. */
  #stallMs = 0;
  /** The length of the stall right after the next response. */
  #responseStallMs = 0;

  constructor(host: ProcessHost) {
    const { config, random } = host;
    this.#host = host;
    this.id = config.id;
    this.engine = host.createEngine(
      config,
      {
        disk: host.disk.start({
          mayRequest: () => this.#passEffect(),
          deliver: (completion) => this.#passOrHold(() => this.#runGuarded(completion)),
        }),
        crc32,
        buffers: host.pool?.buffers,
        digest: digest16,
        random,
        calendar: CALENDAR,
        randomBytes: (count) => Uint8Array.from({ length: count }, () => random.nextU32() & 0xff),
        net: {
          send: (to, channel, frame) =>
            this.#passEffect() && host.network.send(config.id, to, channel, frame),
        },
        fragmentBytesMin: host.network.faults.bandwidth?.fragmentBytesMin,
        wake: () => this.#wake(),
        ...TOPIC_PORTS,
        ...host.ports,
      },
      this.#guarded(host.events),
    );
    this.endpoint = this.#makeEndpoint();
  }

  get isPaused(): boolean {
    return this.#state.kind === "paused";
  }

  get hasEnded(): boolean {
    return this.#state.kind === "ended";
  }

  /** Opens the data directory and starts the periodic tick. */
  open(): void {
    const now = this.#read();
    this.engine.open(now.ms, now.wallMs);
    if (this.#host.sleeps) this.#wake();
    else this.#tick();
  }

  /** Ends the process and drops all held events. */
  end(): void {
    this.#state = { kind: "ended" };
    this.#held.length = 0;
  }

  /** Schedules a process crash or a power loss before the `effect`th disk or network request from now. */
  arm(effect: number, kind: CrashKind): void {
    assert(effect > 0, "effects are counted from 1");
    this.#armed = { left: effect, kind };
  }

  disarm(): void {
    this.#armed = undefined;
  }

  /** Suspends the process until `resume`. */
  pause(): void {
    if (this.#state.kind === "running") this.#state = { kind: "paused", late: undefined };
  }

  /** Resumes the process, which is unaware of the pause. */
  resume(): void {
    const state = this.#state;
    if (state.kind !== "paused") return;
    this.#state = { kind: "running" };
    // Finish the interrupted step before delivering the events that arrived during the pause.
    if (state.late !== undefined) this.#run(state.late);
    for (const pass of this.#held.splice(0)) this.#passOrHold(pass);
    if (this.#woken) this.#wake();
  }

  /** At its next step, the process reads its clock and then stalls for `durationMs` before it uses the reading. */
  stallBeforeStep(durationMs: number): void {
    this.#stallMs = durationMs;
  }

  /** The process stalls for `durationMs` between producing its next response and delivering it. */
  stallBeforeResponse(durationMs: number): void {
    this.#responseStallMs = durationMs;
  }

  /** The callbacks for the network. */
  get receiver(): Receiver {
    const { engine } = this;
    return {
      onFrame: (from: NodeId, channel: Channel, bytes: Uint8Array) => {
        const frame = this.#host.pool?.readFrame(bytes) ?? bytes;
        if (this.#state.kind === "running") engine.onFrame(from, channel, frame);
        else this.#passOrHold(() => engine.onFrame(from, channel, frame));
      },
      onPartialFrame: (peer) => this.#passOrHold(() => engine.onPartialFrame(peer)),
      onPeerUp: (peer) => this.#passOrHold(() => engine.onPeerUp(peer, "main")),
      onPeerDown: (peer) => this.#passOrHold(() => engine.onPeerDown(peer, "main")),
    };
  }

  #makeEndpoint(): EngineEndpoint {
    const { engine } = this;
    /** Maps client handles to engine handles. They differ because a request to a paused process has to wait. */
    const handles = new Map<number, number>();
    let last = 0;
    return {
      call: (group, request, done) => {
        last += 1;
        const handle = last;
        const respond = (reply: EngineReply): void => {
          handles.delete(handle);
          if (this.#responseStallMs > 0) this.#stallResponse();
          const written = this.#host.pool?.writeReply(reply, engine) ?? reply;
          this.#passOrHold(() => done(written));
        };
        this.#passOrHold(() => {
          handles.set(handle, 0);
          const inner = engine.call(group, request, respond);
          if (handles.has(handle)) handles.set(handle, inner);
        });
        return handle;
      },
      cancel: (handle) =>
        this.#passOrHold(() => {
          const inner = handles.get(handle);
          if (inner !== undefined) engine.cancel(inner);
        }),
      replica: (group) => engine.replica(group),
      clusterNow: (group) => engine.clusterNow(group, this.#read().ms),
    };
  }

  /** Passes an event into or out of the process: immediately, after a pause, or never. */
  #passOrHold(pass: () => void): void {
    if (this.#state.kind === "running") pass();
    else if (this.#state.kind === "paused") this.#held.push(pass);
  }

  /** Runs engine code. An exception ends the process, because an engine that threw must not run again. */
  #runGuarded(run: () => void): void {
    try {
      run();
    } catch (error) {
      const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.#host.events.log("error", "process.threw", { stack });
      this.#host.events.fatal(`threw: ${error instanceof Error ? error.message : String(error)}`);
    }
  }

  #stallResponse(): void {
    const durationMs = this.#responseStallMs;
    this.#responseStallMs = 0;
    this.pause();
    this.#host.world.schedule(durationMs, () => this.resume());
  }

  #guarded(events: NodeEvents): NodeEvents {
    const hasEnded = (): boolean => this.#state.kind === "ended";
    return {
      ...events,
      fatal: (reason) => {
        if (!hasEnded()) events.fatal(reason);
      },
      openRejected: (rejection) => {
        if (!hasEnded()) events.openRejected(rejection);
      },
      applied: (group, entry, machine) => {
        if (!hasEnded()) events.applied(group, this.#host.pool?.copyEntry(entry) ?? entry, machine);
      },
    };
  }

  /** Counts an effect. Returns false if the process has crashed before it. */
  #passEffect(): boolean {
    if (this.#state.kind === "ended") return false;
    const armed = this.#armed;
    if (armed === undefined) return true;
    armed.left -= 1;
    if (armed.left > 0) return true;
    this.end();
    // The disk or the network is in the middle of a call, so report the crash right after it.
    this.#host.world.schedule(0, () => this.#host.reachedCrashPoint(armed.kind));
    return false;
  }

  #tick(): void {
    if (this.#state.kind === "ended") return;
    this.#wake();
    this.#host.world.schedule(TICK_MS, () => this.#tick());
  }

  #wake(): void {
    if (this.#state.kind === "paused") this.#woken = true;
    if (this.#scheduled || this.#state.kind !== "running") return;
    this.#scheduled = true;
    this.#woken = false;
    this.#host.world.schedule(0, () => this.#wokenUp());
  }

  #wokenUp(): void {
    this.#scheduled = false;
    if (this.#state.kind === "paused") this.#woken = true;
    if (this.#state.kind !== "running") return;
    const now = this.#read();
    if (this.#stallMs === 0) {
      this.#run(now);
      return;
    }
    const stallMs = this.#stallMs;
    this.#stallMs = 0;
    this.#state = { kind: "paused", late: now };
    this.#host.world.schedule(stallMs, () => this.resume());
  }

  #run(now: Readings): void {
    const { checksScheduling } = this.#host;
    this.#runGuarded(() => {
      if (checksScheduling) recordDirectCalls(this.engine);
      this.engine.run(now.ms, now.wallMs);
      const isWaiting = !this.#scheduled && this.#state.kind === "running";
      if (checksScheduling && isWaiting) checkSkippedWork(this.engine);
    });
    if (this.#state.kind === "ended") return;
    if (this.#host.sleeps) this.#setTimer(Math.ceil(this.engine.sleepMs()));
    this.#host.stepped();
  }

  /** Like the server, it keeps a timer that is a little early, and adds 1 ms in case the node's clock is slow. */
  #setTimer(sleepMs: number): void {
    const { world } = this.#host;
    const dueMs = world.nowMs + sleepMs + 1;
    const earlyMs = dueMs - this.#dueMs;
    if (this.#dueMs > world.nowMs && earlyMs >= 0 && earlyMs < POSTPONEMENT_MS_MIN) return;
    this.#dueMs = dueMs;
    world.schedule(sleepMs + 1, () => {
      if (this.#dueMs === dueMs) this.#wake();
    });
  }

  #read(): Readings {
    const { clocks, world } = this.#host;
    return { ms: clocks.monotonic(world.nowMs), wallMs: clocks.wall(world.nowMs) };
  }
}
