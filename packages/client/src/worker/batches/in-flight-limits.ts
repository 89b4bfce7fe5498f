/**
 * Looks up a queue's in-flight limits. A receive says only that the queue has limits, but a batch can still fill under
 * a rate limit, whereas its own messages keep it from filling under a low in-flight limit.
 */

import type { QueueDescription } from "../../api/queue-types.ts";
import type { Timers } from "../../api/transport.ts";

/** How long a description of the queue is used. */
const AGE_MAX_MS = 5_000;

type Description = Pick<QueueDescription, "attributes">;

/** The collaborators of `InFlightLimits`. */
export interface InFlightLimitsDeps {
  readonly timers: Timers;
  describe(): Promise<Description>;
}

/** Caches the limits of one queue. */
export class InFlightLimits {
  readonly #deps: InFlightLimitsDeps;
  #description: Promise<Description | undefined> | undefined;
  #expiresMs = Number.NEGATIVE_INFINITY;

  constructor(deps: InFlightLimitsDeps) {
    this.#deps = deps;
  }

  /** Whether the queue or one of the groups allows fewer than `count` messages in flight, or the limits are unknown. */
  async isBelow(count: number, groupIds: readonly (string | undefined)[]): Promise<boolean> {
    const nowMs = this.#deps.timers.nowMs();
    if (nowMs >= this.#expiresMs) {
      this.#expiresMs = nowMs + AGE_MAX_MS;
      this.#description = this.#deps.describe().catch(() => undefined);
    }
    const description = await this.#description;
    if (description === undefined) return true;
    const { limit, groupLimit, groupOverrides = {} } = description.attributes;
    const groupLimits = groupIds
      .filter((id) => id !== undefined)
      .map((id) => (Object.hasOwn(groupOverrides, id) ? groupOverrides[id] : groupLimit));
    return [limit, ...groupLimits].some((each) => (each?.inFlight || count) < count);
  }
}
