/**
 * A subject is one side of a paired comparison: a running system and its own load process. All subjects of a comparison
 * stay up, and only one of them is under load at a time.
 */
import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { compilePairedLoad } from "../compile-load.ts";
import { waitForIdleDisk } from "../idle-disk.ts";
import type { Measurements } from "../load-protocol.ts";
import {
  jvmCompilerSeconds,
  largestResidentMiB,
  machineCpuMeter,
  usageOf,
} from "../resource-usage.ts";
import { killOnExit, type RunningSystem, type System } from "../systems/system.ts";
import { LARGE_YOUNG_GENERATION_FLAG, QUEUE, runLoad } from "../trial.ts";
import { BATCHES, type Load, type LoadCommand, type LoadTarget } from "./loads.ts";

/** A load process keeps its compiled code between samples, so that a pause slows down only the servers. */
const LOAD_FLAGS = [LARGE_YOUNG_GENERATION_FLAG, "--no-memory-reducer", "--no-flush-bytecode"];
/** A load process that responds this much later than it should is assumed to hang. */
const RESPONSE_TIMEOUT_MS = 60_000;
/** Servers are quiet when they use at most half a core during one probe. */
const QUIET = { probeMs: 50, cpuSecondsMax: 0.025, probesMax: 10 } as const;

/** What to start as a subject. */
export interface SubjectOptions {
  readonly name: string;
  readonly system: System;
  /** The built checkout whose client library the load process uses. */
  readonly checkout: string;
}

/** Starts a subject that lives until the end of `withSubjects`. */
export type StartSubject = (options: SubjectOptions) => Promise<Subject>;

/** Runs `use`, and then stops all subjects that it has started and deletes their data. */
export async function withSubjects<T>(use: (start: StartSubject) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-bench-"));
  const subjects: Subject[] = [];
  try {
    return await use(async (options) => {
      const running = await options.system.start(mkdtempSync(join(folder, "subject-")));
      const subject = new Subject(options, running);
      subjects.push(subject);
      return subject;
    });
  } finally {
    await Promise.all(subjects.map((subject) => subject.stop()));
    rmSync(folder, { recursive: true, force: true });
    await waitForIdleDisk();
  }
}

/** Applies samples of load to a running system. The load process starts with the first sample. */
export class Subject {
  readonly name: string;
  readonly running: RunningSystem;
  readonly #checkout: string;
  #loadProcess: ChildProcess | undefined;

  constructor({ name, checkout }: SubjectOptions, running: RunningSystem) {
    this.name = name;
    this.running = running;
    this.#checkout = checkout;
  }

  /** Applies a load for `ms` milliseconds, and returns only what the load process measured. */
  async run(load: Load, ms: number): Promise<Measurements> {
    this.#loadProcess ??= await this.#startLoadProcess();
    return await this.#request(this.#loadProcess, { load, ms });
  }

  /**
   * Works like `run`, and adds resource usage. It waits for the servers' background work, such as a checkpoint, so that
   * this work counts towards their own CPU time and does not slow down the next subject.
   */
  async sample(load: Load, ms: number): Promise<Measurements> {
    this.#loadProcess ??= await this.#startLoadProcess();
    const { pids } = this.running;
    const loadPids = [this.#loadProcess.pid ?? 0];
    const [servers, client] = [usageOf(pids), usageOf(loadPids)];
    const compilerSeconds = jvmCompilerSeconds(pids);
    const machineCpuPercent = machineCpuMeter();
    const measurements = await this.run(load, ms);
    const usage = { machineCpuPercent: machineCpuPercent(), residentMiB: largestResidentMiB(pids) };
    await this.#untilQuiet();
    return {
      ...measurements,
      ...usage,
      serverCpuSeconds: usageOf(pids).cpuSeconds - servers.cpuSeconds,
      driverCpuSeconds: usageOf(loadPids).cpuSeconds - client.cpuSeconds,
      compilerCpuSeconds: jvmCompilerSeconds(pids) - compilerSeconds,
    };
  }

  /** Adds a backlog to the queue, and returns the messages sent per second. */
  async fill(messages: number, bodyBytes: number): Promise<number> {
    const tuning = { batch: BATCHES.batch, senders: BATCHES.senders, receivers: 0 };
    const work = { kind: "fill", messages } as const;
    const { fillPerSecond = 0 } = await runLoad(this.running, {
      tuning,
      bodyBytes,
      warmUpSeconds: 0,
      work,
    });
    return fillPerSecond;
  }

  async stop(): Promise<void> {
    this.#loadProcess?.kill("SIGKILL");
    await this.running.stop();
  }

  async #startLoadProcess(): Promise<ChildProcess> {
    const target: LoadTarget = { target: this.running.target, queue: QUEUE };
    const program = await compilePairedLoad(this.#checkout);
    const child = fork(program, [JSON.stringify(target)], { execArgv: LOAD_FLAGS });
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
        reject(new Error(`the load process of "${this.name}" exited or did not respond`));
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
      const before = usageOf(this.running.pids).cpuSeconds;
      await pause(QUIET.probeMs);
      if (usageOf(this.running.pids).cpuSeconds - before <= QUIET.cpuSecondsMax) return;
    }
  }
}
