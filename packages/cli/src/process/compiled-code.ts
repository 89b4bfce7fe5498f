/**
 * Keeps V8 from discarding the compiled code of an idle node or edge.
 *
 * V8's memory reducer runs full collections when a process allocates little. They also free the hidden classes of
 * objects that exist only during a request, and with them the optimised code that depends on those classes.
 *
 * V8 reads `--no-memory-reducer` only from Node's command line, which the program does not control. However,
 * the reducer has a single timer, which V8 starts when the heap first grows by 1 MiB. If that timer never fires, the
 * reducer never runs.
 */
import { cachedDataVersionTag, setFlagsFromString } from "node:v8";

/** Node converts the delay to an unsigned 64-bit number. The largest positive value would expire after 25 days. */
const NEVER_MS = -1_000;
/** The default of Node 20 to 24, and that of Node 26. */
const DEFAULT_DELAYS_MS = [8_000, 30_000];
const TIMER_STARTING_BYTES = 1_048_576;

/** Must be called before the process loads any large module, so its caller must import those dynamically. */
export function keepCompiledCode(): void {
  const given = [...process.execArgv, process.env["NODE_OPTIONS"]].join();
  if (/reducer.start.delay/.test(given)) return;
  const tag = cachedDataVersionTag();
  setFlagsFromString(`--gc-memory-reducer-start-delay-ms=${NEVER_MS}`);
  // V8 copies a property name to the old generation, whose growth starts the timer.
  Object.defineProperty({}, "x".repeat(TIMER_STARTING_BYTES), {});
  // While any flag differs from its default, V8 rejects the precompiled code of Node's own modules.
  for (const delayMs of DEFAULT_DELAYS_MS) {
    if (cachedDataVersionTag() === tag) return;
    setFlagsFromString(`--gc-memory-reducer-start-delay-ms=${delayMs}`);
  }
}
