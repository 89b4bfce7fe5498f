/** The messages and filters of topic programs. Each filter has a predicate that does not use the product's matcher. */
import type { Filter } from "../../../../../packages/client/src/index.ts";

/** A message to publish. Its JSON body has the label and the total. */
export interface Publication {
  readonly label: string;
  readonly total: number;
  /** A message attribute. */
  readonly region?: string;
  readonly groupId?: string;
  readonly key?: string;
  readonly priority?: "high" | "low";
  /** The delay and the time to live both end within the round of the publish. */
  readonly delayMs?: number;
  readonly ttlMs?: number;
  readonly cost?: number;
}

/** The settings of a subscription. */
export interface Settings {
  readonly filter?: (typeof FILTER_NAMES)[number];
  readonly envelope?: boolean;
  readonly deadLetterQueue?: string;
}

interface NamedFilter {
  readonly filter: Filter;
  readonly filterScope: "body" | "attributes";
  matches(publication: Publication): boolean;
}

/** The names by which programs refer to the filters. */
export const FILTER_NAMES = ["large", "extreme", "european", "notAmerican"] as const;

/** The filters by name. */
export const FILTERS: Readonly<Record<(typeof FILTER_NAMES)[number], NamedFilter>> = {
  large: {
    filter: { order: { total: [{ numeric: [">", 4] }] } },
    filterScope: "body",
    matches: ({ total }) => total > 4,
  },
  extreme: {
    filter: { $or: [{ order: { total: [0, 1] } }, { order: { total: [{ numeric: [">=", 7] }] } }] },
    filterScope: "body",
    matches: ({ total }) => total <= 1 || total >= 7,
  },
  european: {
    filter: { region: [{ prefix: "eu-" }] },
    filterScope: "attributes",
    matches: ({ region = "" }) => region.startsWith("eu-"),
  },
  notAmerican: {
    filter: { region: [{ "anything-but": "us-east" }] },
    filterScope: "attributes",
    matches: ({ region = "us-east" }) => region !== "us-east",
  },
};

/** Returns the message as the client takes it. */
export function messageOf({ label, total, region, ...options }: Publication) {
  const attributes = region === undefined ? undefined : { region };
  return { body: JSON.stringify({ label, order: { total } }), attributes, ...options };
}
