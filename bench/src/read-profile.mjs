/**
 * Summarises a profile from `npm run bench -- --profile FOLDER`. It prints the self time and total time of functions,
 * and the longest event-loop iterations. With PATH_FILTER (for example `checkpoint`), it also prints the most time that
 * any iteration spent in files whose path contains that text.
 *
 * An iteration is a run of consecutive samples under one event-loop callback (a timer, an immediate or socket data).
 * Garbage collection counts toward the iteration that it interrupts. The script is plain JavaScript, so it runs without
 * a build.
 *
 * Run: node bench/src/read-profile.mjs FILE [ITERATIONS] [PATH_FILTER]
 */
import { readSamples } from "./cpu-profile.mjs";

const [file = "", iterationsShown = "5", pathFilter] = process.argv.slice(2);
const names = new Map();

const selfTime = new Map();
const totalTime = new Map();
const iterations = [];
let [busyMs, endMs] = [0, 0];
for (const { atMs, ms, frames } of readSamples(file)) {
  endMs = atMs;
  const stack = namesOf(frames);
  const entry = stack[0] ?? "(root)";
  if (entry.startsWith("(idle)")) {
    iterations.push({ entry, ms: 0, matchingMs: 0, atMs, samples: [] });
    continue;
  }
  busyMs += ms;
  add(selfTime, stack.at(-1), ms);
  for (const name of new Set(stack)) add(totalTime, name, ms);
  const matchingMs =
    pathFilter !== undefined && frames.some(({ url }) => url.includes(pathFilter)) ? ms : 0;
  const last = iterations.at(-1);
  const continues = last?.entry === entry || /^\((garbage|program)/.test(entry);
  if (last !== undefined && continues) {
    last.ms += ms;
    last.matchingMs += matchingMs;
    last.samples.push([stack, ms]);
  } else iterations.push({ entry, ms, matchingMs, atMs, samples: [[stack, ms]] });
}

console.log(`busy ${(busyMs / 1_000).toFixed(1)} s of ${(endMs / 1_000).toFixed(1)} s`);
if (pathFilter !== undefined) {
  const most = iterations.map(({ matchingMs }) => matchingMs).toSorted((a, b) => b - a);
  const each = most.slice(0, 5).map((ms) => ms.toFixed(1));
  const sumMs = most.reduce((sum, ms) => sum + ms, 0);
  console.log(
    `${pathFilter}: ${sumMs.toFixed(0)} ms in total; most in one iteration: ${each.join(", ")} ms`,
  );
}
show("self time", selfTime, 40);
show("total time, including callees", totalTime, 60);
for (const iteration of iterations
  .toSorted((a, b) => b.ms - a.ms)
  .slice(0, Number(iterationsShown))) {
  const timeByFunction = new Map();
  for (const [stack, ms] of iteration.samples)
    for (const name of new Set(stack)) add(timeByFunction, name, ms);
  show(
    `iteration of ${iteration.ms.toFixed(1)} ms at ${(iteration.atMs / 1_000).toFixed(3)} s`,
    timeByFunction,
    25,
  );
}

function namesOf(frames) {
  const known = names.get(frames);
  if (known !== undefined) return known;
  const stack = frames.map(
    ({ functionName, url, lineNumber }) =>
      `${functionName || "(anonymous)"} ${url.split("/").at(-1)}:${lineNumber + 1}`,
  );
  names.set(frames, stack);
  return stack;
}

function add(to, name, ms) {
  to.set(name, (to.get(name) ?? 0) + ms);
}

function show(title, times, count) {
  console.log(`\n${title}`);
  for (const [name, ms] of [...times].sort((a, b) => b[1] - a[1]).slice(0, count)) {
    const share = `${((100 * ms) / busyMs).toFixed(1)} %`;
    console.log(`${ms.toFixed(1).padStart(10)} ms ${share.padStart(7)}  ${name}`);
  }
}
