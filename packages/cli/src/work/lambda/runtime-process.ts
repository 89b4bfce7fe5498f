/**
 * One long-lived process of a Lambda runtime. A batch can be at fault only between the moment at which the runtime gets
 * its event and the moment at which the runtime reports the outcome. Any other failure is the runtime's own.
 */
import { errorMessage, formatDurationText } from "@kqueuey/contract";
import { Unavailable } from "../application.ts";
import type { CommandProcess } from "../command/command-process.ts";
import type { CommandRunner } from "../command/command-runner.ts";
import { findRecordError, NODE_BATCH_ERROR, parseFunctionError } from "./function-error.ts";
import { processVariables } from "./lambda-environment.ts";
import { type Invocation, RuntimeApi } from "./runtime-api.ts";

/** How long a runtime may take to load its handler. The job timeout does not include this time. */
const INIT_TIMEOUT_MS = 120_000;
/** A runtime logs an error before it posts it, but the worker may read the two in either order. */
const LOG_WAIT_MS = 2_000;
const OUTPUT_KEPT_BYTES_MAX = 262_144;

/** A runtime process and its Runtime API. Its owner calls one method at a time. */
export class RuntimeProcess {
  readonly #api = new RuntimeApi(() => this.#onChange());
  #process: CommandProcess | undefined;
  #hasEnded = false;
  /** The end of standard output, which is kept only during the invocation for a single message. */
  #output: Buffer | undefined;
  #onChange: () => void = () => undefined;

  /** Starts the process, and waits until it has loaded the handler. Rejects with `Unavailable`. */
  async start(runner: CommandRunner, signal: AbortSignal): Promise<void> {
    try {
      const variables = { AWS_LAMBDA_RUNTIME_API: await this.#api.listen() };
      const onOutput = this.#keepOutput.bind(this);
      this.#process = await runner.start(
        { variables, onOutput, scratchVariables: processVariables },
        signal,
      );
    } catch (error) {
      this.#api.close();
      throw new Unavailable(errorMessage(error));
    }
    void this.#process.ended.then(() => {
      this.#hasEnded = true;
      this.#api.close();
      this.#onChange();
    });
    if (await this.waitUntilIdle(signal)) return;
    const { initError } = this.#api;
    if (initError !== undefined) throw new Unavailable(String(parseFunctionError(initError)));
    const failure = await this.#process.failure();
    if (failure instanceof Unavailable) throw failure;
    throw new Unavailable(`it did not ask the Lambda Runtime API for an event: ${String(failure)}`);
  }

  /** Resolves to true when the runtime asks for an invocation. Otherwise ends the process, and resolves to false. */
  async waitUntilIdle(signal: AbortSignal): Promise<boolean> {
    const api = this.#api;
    const onAbort = (): void => this.#onChange();
    signal.addEventListener("abort", onAbort);
    await this.#waitUntil(
      () => api.isPolling || api.initError !== undefined || signal.aborted,
      INIT_TIMEOUT_MS,
    );
    signal.removeEventListener("abort", onAbort);
    if (api.isPolling && api.initError === undefined && !this.#hasEnded) return true;
    await this.end(
      signal.aborted ? "interrupted" : `not ready after ${formatDurationText(INIT_TIMEOUT_MS)}`,
    );
    return false;
  }

  /** Resolves when the process and its children have been ended, and its temporary folder has been removed. */
  async end(outcome: string): Promise<void> {
    this.#process?.interrupt(outcome);
    await this.#process?.ended;
  }

  /** Invokes the handler of an idle runtime, and resolves to its response. */
  async invoke(invocation: Invocation, isSingle: boolean, signal: AbortSignal): Promise<Buffer> {
    const child = this.#process;
    if (child === undefined) throw new Error("the runtime has not been started");
    child.forgetOutput();
    this.#output = isSingle ? Buffer.alloc(0) : undefined;
    const requestId = this.#api.invoke(invocation);
    const unwatch = child.watch(signal);
    await this.#waitUntil(() => this.#api.report !== undefined);
    unwatch();
    const { report } = this.#api;
    if (report === undefined || child.isInterrupted) {
      await child.ended;
      throw await child.failure();
    }
    if (!report.isError) return report.body;
    const error = parseFunctionError(report.body);
    if (!isSingle || error.name !== NODE_BATCH_ERROR) throw error;
    const logged = () => findRecordError(this.#output?.toString() ?? "", requestId);
    await this.#waitUntil(() => logged() !== undefined, LOG_WAIT_MS);
    throw logged() ?? error;
  }

  #keepOutput(chunk: Buffer, stream: string): void {
    if (stream !== "stdout" || this.#output === undefined) return;
    this.#output = Buffer.concat([this.#output, chunk]).subarray(-OUTPUT_KEPT_BYTES_MAX);
    this.#onChange();
  }

  /** Resolves when the condition holds, the process has ended or the time has passed. */
  async #waitUntil(condition: () => boolean, timeoutMs?: number): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve) => {
      if (timeoutMs !== undefined) timer = setTimeout(resolve, timeoutMs);
      this.#onChange = () => {
        if (this.#hasEnded || condition()) resolve();
      };
      this.#onChange();
    });
    clearTimeout(timer);
    this.#onChange = () => undefined;
  }
}
