/** Sets up the in-process tests so that they fail if an encoder truncates an integer. */
import { assertWriterRanges } from "../packages/base/src/index.ts";

assertWriterRanges();
