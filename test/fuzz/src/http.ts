/** A minimal keep-alive HTTP client for the fuzz targets. It aborts requests that take too long. */
import { Agent, request as send } from "node:http";

/** The status and body of a response. */
export interface HttpResponse {
  /** 0 if there was no response, because the request timed out or the node closed the connection. */
  readonly status: number;
  readonly text: string;
}

/** A POST request. */
export interface HttpRequest {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

/** A mutated long poll can wait far longer than the fuzzer can afford. */
const TIMEOUT_MS = 250;
const NO_RESPONSE: HttpResponse = { status: 0, text: "" };

const agent = new Agent({ keepAlive: true, maxSockets: 4 });

/** Sends a POST request to a local port. It never rejects. */
export function request(port: number, { path, headers, body }: HttpRequest): Promise<HttpResponse> {
  return new Promise((resolve) => {
    const options = { host: "127.0.0.1", port, path, method: "POST", headers, agent };
    const sent = send(options, (response) => {
      const chunks: Uint8Array[] = [];
      response.on("data", (chunk: Uint8Array) => chunks.push(chunk));
      response.on("end", () =>
        resolve({ status: response.statusCode ?? 0, text: Buffer.concat(chunks).toString("utf8") }),
      );
      response.on("error", () => resolve(NO_RESPONSE));
    });
    sent.setTimeout(TIMEOUT_MS, () => sent.destroy());
    sent.on("error", () => resolve(NO_RESPONSE));
    sent.end(body);
  });
}
