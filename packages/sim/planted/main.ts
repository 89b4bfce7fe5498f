/** Entry point of `npm run sim:planted`, which verifies that the checkers catch every bug planted in the engine. */
import { runSuite } from "./command.ts";
import { ENGINE_SUITE } from "./engine-suite.ts";

await runSuite(ENGINE_SUITE);
