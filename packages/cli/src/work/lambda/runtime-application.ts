/**
 * Runs batches in a pool of Lambda runtime processes. A process is started only when none is idle, so the worker's
 * concurrency bounds the pool.
 *
 * A failed invocation may leave promises or threads running, and a Lambda handler has no abort signal. Its process is
 * therefore ended before the worker learns of the failure, so that a repeat never runs beside that work.
 */
import { errorMessage } from "@kqueuey/contract";
import {
  type Batch,
  type BatchApplication,
  type BatchResponse,
  JobFailure,
} from "../application.ts";
import { type CommandOptions, CommandRunner } from "../command/command-runner.ts";
import { FunctionError } from "./function-error.ts";
import { arnOf, FUNCTION_TIMEOUT_MAX_MS, lambdaEnvironment } from "./lambda-environment.ts";
import { RuntimeProcess } from "./runtime-process.ts";

interface RuntimeOptions extends CommandOptions {
  readonly queue: string;
}

/** The application of `kqueuey work QUEUE --lambda -- COMMAND`. */
export class RuntimeApplication implements BatchApplication {
  readonly name: string;
  readonly #runner: CommandRunner;
  readonly #stopping: AbortSignal;
  readonly #functionArn: string;
  readonly #timeoutMs: number;
  /** The runtimes that have no invocation. Those that have ended are dropped when they are next taken. */
  readonly #idle: RuntimeProcess[] = [];

  constructor(command: readonly string[], options: RuntimeOptions) {
    const env = lambdaEnvironment(command, options.queue, options.env);
    this.#timeoutMs = options.jobTimeoutMs ?? FUNCTION_TIMEOUT_MAX_MS;
    this.#runner = new CommandRunner(command, { ...options, env, jobTimeoutMs: this.#timeoutMs });
    this.#functionArn = arnOf("lambda", `function:${env["AWS_LAMBDA_FUNCTION_NAME"]}`, env);
    this.#stopping = options.stopping;
    this.name = this.#runner.name;
  }

  async check(): Promise<string | undefined> {
    try {
      this.#idle.push(await this.#takeRuntime(this.#stopping));
      return undefined;
    } catch (error) {
      return errorMessage(error);
    }
  }

  async runBatch(
    { messages, body, causesRepeat }: Batch,
    signal: AbortSignal,
  ): Promise<BatchResponse> {
    const invocation = { event: body, functionArn: this.#functionArn, timeoutMs: this.#timeoutMs };
    const runtime = await this.#takeRuntime(signal).catch((error: unknown) => {
      // A cancelled message also interrupts the start of a runtime, which is not an outage.
      throw signal.aborted ? new JobFailure("interrupted") : error;
    });
    let isReusable = false;
    try {
      const response = { body: await runtime.invoke(invocation, messages.length === 1, signal) };
      isReusable = causesRepeat?.(response) !== true;
      return response;
    } catch (error) {
      // Powertools' batch processor throws only after it has waited for every record.
      isReusable = error instanceof FunctionError && error.isFullBatchFailure;
      throw error;
    } finally {
      if (isReusable) this.#idle.push(runtime);
      else await runtime.end("replaced");
    }
  }

  close(): void {
    this.#runner.close();
  }

  async #takeRuntime(signal: AbortSignal): Promise<RuntimeProcess> {
    for (let idle = this.#idle.pop(); idle !== undefined; idle = this.#idle.pop()) {
      if (await idle.waitUntilIdle(signal)) return idle;
    }
    signal.throwIfAborted();
    const runtime = new RuntimeProcess();
    await runtime.start(this.#runner, signal);
    return runtime;
  }
}
