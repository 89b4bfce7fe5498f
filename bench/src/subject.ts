/**
 * A subject is one side of a comparison: a running system and its own load process. All subjects of a comparison stay
 * up, and only one of them is under load at a time.
 */
import { type ChildProcess, fork } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import type { Cluster } from "../../test/system/harness/cluster.ts";
import { until } from "../../test/system/harness/until.ts";
import { compileLoad } from "./compile-load.ts";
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
  #loadProcess: ChildProcess | undefined;

  constructor(system: System, running: RunningSystem) {
    this.system = system;
    this.running = running;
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
    const loadPids = [this.#loadProcess.pid ?? 0];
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

  /** Returns a subject for the same servers with another load process, which stops together with this one. */
  addLoadProcess(): Subject {
    const subject = new Subject(this.system, this.running);
    this.#added.push(subject);
    return subject;
  }

  stopLoadProcess(): void {
    for (const subject of this.#added) subject.stopLoadProcess();
    this.#loadProcess?.kill("SIGKILL");
    this.#loadProcess = undefined;
  }

  async #startLoadProcess(): Promise<ChildProcess> {
    const program = await compileLoad(this.system.checkout);
    const child = fork(program, [JSON.stringify(this.running.target)], { execArgv: LOAD_FLAGS });
    killOnExit(child);
    await this.#request(child, undefined);
    return child;
  }

  /** Sends a command and waits for the response. Without a command, it waits until a new process is ready. */
  #request(child: ChildProcess, command: LoadCommand | undefined): Promise<Measurements> {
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
      child.once("message", (measurements: Measurements) => {
        clearTimeout(limit);
        child.off("exit", fail);
        resolve(measurements);
      });
      if (command === undefined) return;
      child.send(command, (error) => {
        if (error !== null) fail();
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
