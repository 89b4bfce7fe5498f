/** Reads a node's readiness probe. */

/** The status code and body of a `/readyz` response. */
export interface Readiness {
  readonly status: number;
  readonly reason: string;
  readonly conditions: readonly string[];
}

/** Returns the response of `/readyz`, with status 0 if the node does not respond. */
export async function readinessOf(url: string): Promise<Readiness> {
  const noResponse = { status: 0, reason: "no response", conditions: [] };
  try {
    const response = await fetch(`${url}/readyz`, {
      headers: { connection: "close" },
      signal: AbortSignal.timeout(15_000),
    });
    const body: unknown = await response.json();
    if (typeof body !== "object" || body === null) return noResponse;
    const fields = new Map<string, unknown>(Object.entries(body));
    const conditions = fields.get("conditions");
    return {
      status: response.status,
      reason: String(fields.get("reason") ?? ""),
      conditions: Array.isArray(conditions) ? conditions.map(String) : [],
    };
  } catch {
    return noResponse;
  }
}
