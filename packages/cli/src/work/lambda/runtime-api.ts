/**
 * Serves the Lambda Runtime API to one runtime process. The runtime asks for the next invocation with a long poll, and
 * then posts a response or an error. Its requests do not identify it, so each process has its own loopback port.
 */
import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { OUTPUT_BYTES_MAX } from "../job-output.ts";

const PATH = "/2018-06-01/runtime";
/** Runtimes repeat an exception in a header for X-Ray, which can be as large as the error in the body. */
const HEADER_BYTES_MAX = OUTPUT_BYTES_MAX;

/** One call of the handler. */
export interface Invocation {
  readonly event: Uint8Array;
  readonly functionArn: string;
  readonly timeoutMs: number;
}

/** What a runtime has posted. The body is cut off somewhere after `OUTPUT_BYTES_MAX`. */
export interface RuntimeReport {
  readonly isError: boolean;
  readonly body: Buffer;
}

/** The server for one runtime process. */
export class RuntimeApi {
  readonly #server: Server;
  readonly #onChange: () => void;
  #poll: ServerResponse | undefined;
  #requestId: string | undefined;
  #report: RuntimeReport | undefined;
  #initError: Buffer | undefined;

  /** `onChange` is called after each request that may have changed a property. */
  constructor(onChange: () => void) {
    this.#onChange = onChange;
    // The connection is idle for as long as the handler runs, so the server must not time it out.
    this.#server = createServer(
      { maxHeaderSize: HEADER_BYTES_MAX, keepAliveTimeout: 0, requestTimeout: 0 },
      (request, response) => this.#read(request, response),
    );
  }

  /** Whether the runtime is waiting for an invocation. */
  get isPolling(): boolean {
    return this.#poll?.destroyed === false;
  }

  /** The outcome of the latest invocation, once the runtime has posted it. */
  get report(): RuntimeReport | undefined {
    return this.#report;
  }

  /** The error document of a runtime that could not load the handler. */
  get initError(): Buffer | undefined {
    return this.#initError;
  }

  /** Resolves to the value for `AWS_LAMBDA_RUNTIME_API`. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    const address = this.#server.address();
    return typeof address === "string" ? address : `127.0.0.1:${address?.port}`;
  }

  /** Responds to the waiting poll, and returns the invocation's request id. */
  invoke({ event, functionArn, timeoutMs }: Invocation): string {
    this.#requestId = randomUUID();
    this.#report = undefined;
    this.#poll?.writeHead(200, {
      "Content-Type": "application/json",
      "Content-Length": event.length,
      "Lambda-Runtime-Aws-Request-Id": this.#requestId,
      "Lambda-Runtime-Deadline-Ms": Math.floor(Date.now() + timeoutMs),
      "Lambda-Runtime-Invoked-Function-Arn": encodeURI(functionArn),
      "Lambda-Runtime-Trace-Id": unsampledTraceId(),
    });
    this.#poll?.end(event);
    this.#poll = undefined;
    return this.#requestId;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #read(request: IncomingMessage, response: ServerResponse): void {
    const chunks: Buffer[] = [];
    let bytes = 0;
    request.on("data", (chunk: Buffer) => {
      if (bytes <= OUTPUT_BYTES_MAX) chunks.push(chunk);
      bytes += chunk.length;
    });
    request.on("end", () => {
      this.#route(request, Buffer.concat(chunks), response);
      this.#onChange();
    });
  }

  #route({ method, url, trailers }: IncomingMessage, body: Buffer, response: ServerResponse): void {
    const route = `${method} ${url}`;
    const isRunning = this.#requestId !== undefined;
    const invocation = `POST ${PATH}/invocation/${this.#requestId}`;
    if (route === `GET ${PATH}/invocation/next` && !isRunning && !this.isPolling) {
      this.#poll = response;
      return;
    }
    response.setHeader("Content-Type", "application/json");
    if (route === `POST ${PATH}/init/error`) this.#initError = body;
    else if (isRunning && (route === `${invocation}/response` || route === `${invocation}/error`)) {
      // A handler that streams its response reports an error in a trailer.
      const trailer = trailers["lambda-runtime-function-error-body"];
      this.#requestId = undefined;
      this.#report = trailer
        ? { isError: true, body: Buffer.from(trailer, "base64") }
        : { isError: route.endsWith("/error"), body };
    } else {
      const errorMessage = `the worker does not expect ${route} now`;
      response.writeHead(400).end(JSON.stringify({ errorType: "InvalidRequest", errorMessage }));
      return;
    }
    response.writeHead(202).end('{"status":"OK"}');
  }
}

/** The X-Ray SDKs report an error in an invocation that has no trace, and send nothing for an unsampled one. */
function unsampledTraceId(): string {
  const seconds = Math.floor(Date.now() / 1_000).toString(16);
  const random = (bytes: number): string => randomBytes(bytes).toString("hex");
  return `Root=1-${seconds}-${random(12)};Parent=${random(8)};Sampled=0`;
}
