/**
 * Grows in the way that its argument names, and prints the monitor's measurement and the resident memory after each
 * step. `heap` and `buffers` leak. `young` keeps nothing, but makes V8 enlarge its young generation.
 */
import { measureMemory } from "./node-monitor.mjs";

const STEPS = 12;
const LEAK_BYTES = 6 * 1_048_576;
const kept = [];

const GROW = {
  heap: () => kept.push(Array.from({ length: LEAK_BYTES / 8 }, (_, at) => at)),
  buffers: () => kept.push(Buffer.alloc(LEAK_BYTES, 1)),
  young(step) {
    // The young generation grows when many objects survive a collection.
    const survivors = Array.from({ length: 10_000 * step });
    for (let at = 0; at < 20 * survivors.length; at++) survivors[at % survivors.length] = { at };
  },
};

const measurements = Array.from({ length: STEPS }, (_, step) => {
  GROW[process.argv[2]](step);
  return { ...measureMemory(), rssBytes: process.memoryUsage.rss() };
});
console.log(JSON.stringify(measurements));
