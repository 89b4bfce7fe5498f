/** Reads single series from the metrics of a node. */

/** Looks up the value of a series. Its name, with any labels, is a regular expression. */
export type MetricLookup = (name: string) => number | undefined;

/** Returns a lookup function for metrics in the Prometheus text format. */
export function parseMetrics(text: string): MetricLookup {
  return (name) => {
    const found = new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1];
    return found === undefined ? undefined : Number(found);
  };
}
