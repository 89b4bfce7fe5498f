/** The entry point of `npm run explore`, which looks for new bugs by running every random test with fresh seeds. */
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { ROOT } from "../bootstrap.mjs";
import { killRunning, runCheck } from "../checks/check.ts";
import { exitWithUsageError, integerFlag, minutesFlagMs, readFlags } from "../flags.ts";
import { explore } from "./explore.ts";
import { SEARCHES } from "./searches.ts";

const FOLDER = ".kqueuey/explore";
const NAMES = SEARCHES.map(({ name }) => name).join(", ");

const HELP = `npm run explore -- [flags]

Runs the random tests with fresh seeds. The report of each failure is saved in ${FOLDER}, and has the
shrunk plan or input and the command that replays it.

  --minutes M       start new runs for this long (default 10)
  --only NAMES      the tests to run, separated by commas: ${NAMES}
  --workers COUNT   the number of tests that run at the same time (default one per CPU)`;

const { values: flags } = readFlags(HELP, {
  options: {
    minutes: { type: "string", default: "10" },
    only: { type: "string" },
    workers: { type: "string", default: String(availableParallelism()) },
  },
});
const chosen = flags.only
  ?.split(",")
  .map(
    (name) =>
      SEARCHES.find((search) => search.name === name) ??
      exitWithUsageError(`"${name}" is not one of ${NAMES}`),
  );
for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => {
    killRunning();
    process.exit(130);
  });
}
const { passed, failed } = await explore(
  {
    searches: chosen ?? SEARCHES,
    durationMs: minutesFlagMs(flags.minutes),
    workers: integerFlag("workers", flags.workers, 1),
    folder: join(ROOT, FOLDER),
  },
  { nowMs: () => performance.now(), run: (check) => runCheck(check, ROOT), print: console.log },
);
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 && passed > 0 ? 0 : 1;
