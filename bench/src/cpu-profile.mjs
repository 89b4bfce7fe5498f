/** Parses the output of V8's sampling profiler. It is plain JavaScript, like the scripts that use it. */
import { readFileSync } from "node:fs";

/**
 * Returns the samples of a `.cpuprofile` file in order. Each has its time and duration in ms and its call frames,
 * outermost first. Samples with the same stack share one array.
 */
export function readSamples(file) {
  const { nodes, samples, timeDeltas } = JSON.parse(readFileSync(file, "utf8"));
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const parents = new Map(
    nodes.flatMap((node) => (node.children ?? []).map((id) => [id, node.id])),
  );
  const stacks = new Map();
  const stackOf = (id) => {
    const known = stacks.get(id);
    if (known !== undefined) return known;
    const frames = [];
    for (let at = id; parents.has(at); at = parents.get(at)) frames.unshift(byId.get(at).callFrame);
    stacks.set(id, frames);
    return frames;
  };
  let atMs = 0;
  return samples.map((id, i) => {
    atMs += timeDeltas[i] / 1_000;
    return { atMs, ms: (timeDeltas[i + 1] ?? 0) / 1_000, frames: stackOf(id) };
  });
}
