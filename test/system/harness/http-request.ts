/** Sends one HTTP or HTTPS request. Node's `fetch` cannot take a custom CA, which nodes with test certificates need. */
import { request } from "node:https";

interface RequestOptions {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal: AbortSignal;
  /** The CA certificate to trust. */
  readonly ca?: Buffer | undefined;
}

/** Sends a request and returns the status and body of the response. */
export async function httpRequest(
  url: string,
  { ca, ...init }: RequestOptions,
): Promise<{ readonly status: number; readonly text: string }> {
  if (ca === undefined) {
    const response = await fetch(url, init);
    return { status: response.status, text: await response.text() };
  }
  const { body, ...options } = init;
  return new Promise((resolve, reject) => {
    const call = request(url, { ...options, ca }, (response) => {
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
