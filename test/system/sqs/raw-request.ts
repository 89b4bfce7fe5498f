/** Sends SQS requests without an SDK, for cases that an SDK would prevent or hide. */

/** A response with its parsed body. */
export interface RawResponse {
  readonly status: number;
  readonly output: Readonly<Record<string, unknown>>;
}

/** Makes one call in the JSON protocol to `nodeUrl`. Rejects if there is no response within two minutes. */
export async function callSqs(
  nodeUrl: string,
  action: string,
  input: Readonly<Record<string, unknown>>,
): Promise<RawResponse> {
  const response = await fetch(`${nodeUrl}/`, {
    method: "POST",
    headers: {
      "Content-Type": "application/x-amz-json-1.0",
      "X-Amz-Target": `AmazonSQS.${action}`,
    },
    body: JSON.stringify(input),
    signal: AbortSignal.timeout(120_000),
  });
  const text = await response.text();
  const value: unknown = text === "" ? {} : JSON.parse(text);
  const output =
    typeof value === "object" && value !== null ? Object.fromEntries(Object.entries(value)) : {};
  return { status: response.status, output };
}
