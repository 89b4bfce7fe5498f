/**
 * A subject is one side of a comparison: a running system and its own load process. All subjects of a comparison stay
 * up, and only one of them is under load at a time.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Cluster } from "../../test/system/harness/cluster.ts";
import { until } from "../../test/system/harness/until.ts";
import { forkLoadProcess, type LoadProcess } from "./load-process.ts";
import type { Load, LoadCommand, Measurements } from "./load-protocol.ts";
import { cpuSeconds, machineCpuMeter, memoryOf } from "./resource-usage.ts";
import { killOnExit, type RunningSystem, type System } from "./systems/system.ts";

/**
 * Messages in flight outlive the default young generation, and the resulting garbage collection should not count
 * against any system. A load process also keeps its compiled code between samples.
 */
const LOAD_FLAGS = ["--max-semi-space-size=64", "--no-memory-reducer", "--no-flush-bytecode"];
/** A load process that responds this much later than it should is assumed to hang. */
const RESPONSE_TIMEOUT_MS = 60_000;
/** The time in which the followers of a new queue must have created their replicas. */
const REPLICAS_TIMEOUT_MS = 15_000;
const FILL_TIMEOUT_MS = 15 * 60_000;
/** Servers are quiet when they use at most half a core during one probe. */
const QUIET = { probeMs: 50, cpuSecondsMax: 0.025, probesMax: 10 } as const;

/** Applies samples of load to a running system. The load process starts with the first sample, and after a failure. */
export class Subject {
  readonly system: System;
  readonly running: RunningSystem;
  readonly #added: Subject[] = [];
  readonly #loadFlags: readonly string[];
  #loadProcess: LoadProcess | undefined;

  constructor(system: System, running: RunningSystem, loadFlags: readonly string[] = LOAD_FLAGS) {
    this.system = system;
    this.running = running;
    this.#loadFlags = loadFlags;
  }

  /** The nodes of the system, which must be a version of KQueuey. */
  get cluster(): Cluster {
    const { cluster } = this.running;
    if (cluster === undefined) throw new Error(`${this.system.title} is not a KQueuey cluster`);
    return cluster;
  }

  /** Applies a load for `ms` milliseconds, and returns only what the load process measured. */
  async apply(load: Load, ms: number): Promise<Measurements> {
    this.#loadProcess ??= await this.#startLoadProcess();
    return await this.#request(this.#loadProcess, { load, ms });
  }

  /** Applies a load that stores a backlog. */
  fill(load: Load): Promise<Measurements> {
    return this.apply(load, FILL_TIMEOUT_MS);
  }

  /**
   * Works like `apply`, and adds resource usage. It waits for the servers' background work, such as a checkpoint, so
   * that this work counts towards their own CPU time and does not slow down the next subject.
   */
  async sample(load: Load, ms: number): Promise<Measurements> {
    this.#loadProcess ??= await this.#startLoadProcess();
    const { pids } = this.running;
    const loadPids = [this.#loadProcess.child.pid ?? 0];
    const [servers, client] = [cpuSeconds(pids), cpuSeconds(loadPids)];
    const machineCpuPercent = machineCpuMeter();
    const { operations = 0, ...measurements } = await this.apply(load, ms);
    if (operations === 0) throw new Error("no operation succeeded during the sample");
    const usage = { machineCpuPercent: machineCpuPercent(), ...memoryOf(pids) };
    await this.#untilQuiet();
    return {
      operations,
      ...measurements,
      ...usage,
      serverMicros: ((cpuSeconds(pids) - servers) * 1e6) / operations,
      clientMicros: ((cpuSeconds(loadPids) - client) * 1e6) / operations,
    };
  }

  /** Fails unless every queue of a peer has all its replicas. A peer with fewer would do less work unnoticed. */
  async assertReplicas(): Promise<void> {
    const { countReplicas, target } = this.running;
    if (countReplicas === undefined) return;
    let counts: readonly number[] = [];
    await until(
      async () => {
        counts = await countReplicas();
        return counts.length > 0 && counts.every((count) => count === target.replicas);
      },
      {
        what: () => `${target.replicas} replicas of every queue, but found [${counts.join(", ")}]`,
        timeoutMs: REPLICAS_TIMEOUT_MS,
      },
    );
  }

  /**
   * Returns a subject for the same servers with another load process, which stops together with this one. `flags`
   * replace the flags of Node that a load process usually gets.
   */
  addLoadProcess(flags?: readonly string[]): Subject {
    const subject = new Subject(this.system, this.running, flags);
    this.#added.push(subject);
    return subject;
  }

  stopLoadProcess(): void {
    for (const subject of this.#added) subject.stopLoadProcess();
    this.#loadProcess?.child.kill("SIGKILL");
    this.#loadProcess = undefined;
  }

  async #startLoadProcess(): Promise<LoadProcess> {
    const loadProcess =
      this.running.startOwnLoadProcess?.() ??
      (await forkLoadProcess(this.running.target, this.system.checkout, this.#loadFlags));
    killOnExit(loadProcess.child);
    await this.#request(loadProcess, undefined);
    return loadProcess;
  }

  /** Sends a command and waits for the response. Without a command, it waits until a new process is ready. */
  #request(loadProcess: LoadProcess, command: LoadCommand | undefined): Promise<Measurements> {
    const { child } = loadProcess;
    return new Promise((resolve, reject) => {
      const limit = setTimeout(
        () => child.kill("SIGKILL"),
        (command?.ms ?? 0) + RESPONSE_TIMEOUT_MS,
      );
      const fail = (): void => {
        clearTimeout(limit);
        reject(
          new Error(`the load process ${child.killed ? "did not respond in time" : "exited"}`),
        );
        this.stopLoadProcess();
      };
      child.once("exit", fail);
      loadProcess.onNextResponse((measurements) => {
        clearTimeout(limit);
        child.off("exit", fail);
        resolve(measurements);
      });
      if (command === undefined) return;
      loadProcess.send(command, (error) => {
        if (error) fail();
      });
    });
  }

  async #untilQuiet(): Promise<void> {
    for (let probe = 0; probe < QUIET.probesMax; probe++) {
      const before = cpuSeconds(this.running.pids);
      await pause(QUIET.probeMs);
      if (cpuSeconds(this.running.pids) - before <= QUIET.cpuSecondsMax) return;
    }
  }
}
