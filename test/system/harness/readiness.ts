/** Reads a node's readiness probe. */

/** The status code and body of a `/readyz` response. */
export interface Readiness {
  readonly status: number;
  readonly reason: string;
  readonly conditions: readonly string[];
}

/** Returns the response of `/readyz`, with status 0 if the node does not respond. */
export async function readinessOf(url: string): Promise<Readiness> {
  const nothing = { status: 0, reason: "no answer", conditions: [] };
  try {
    const response = await fetch(`${url}/readyz`, {
      headers: { connection: "close" },
      signal: AbortSignal.timeout(2_000),
    });
    const answer: unknown = await response.json();
    if (typeof answer !== "object" || answer === null) return nothing;
    const fields = new Map<string, unknown>(Object.entries(answer));
    const conditions = fields.get("conditions");
    return {
      status: response.status,
      reason: String(fields.get("reason") ?? ""),
      conditions: Array.isArray(conditions) ? conditions.map(String) : [],
    };
  } catch {
    return nothing;
  }
}
