/**
 * Sends one HTTP or HTTPS request. Node's `fetch` takes more CPU time, and it cannot take a custom CA, which nodes with
 * test certificates need.
 */
import { request as plainRequest } from "node:http";
import { request as secureRequest } from "node:https";

interface RequestOptions {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal: AbortSignal;
  /** The CA certificate to trust. */
  readonly ca?: Buffer | undefined;
}

/** Sends a request and returns the status and body of the response. */
export function httpRequest(
  url: string,
  { body, ...options }: RequestOptions,
): Promise<{ readonly status: number; readonly text: string }> {
  const request = url.startsWith("https:") ? secureRequest : plainRequest;
  return new Promise((resolve, reject) => {
    const call = request(url, options, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (part: string) => {
        text += part;
      });
      response.on("error", reject);
      response.on("end", () => resolve({ status: response.statusCode ?? 0, text }));
    });
    call.on("error", reject).end(body);
  });
}
