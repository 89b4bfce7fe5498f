/** Entry point of `npm run stack:planted`, which verifies that the checks of stack runs catch every planted bug. */
import { runSuite } from "../../sim/planted/command.ts";
import { STACK_SUITE } from "./stack-suite.ts";

await runSuite(STACK_SUITE);
