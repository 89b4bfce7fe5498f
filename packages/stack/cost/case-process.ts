/**
 * The entry point that measures one case or program with one seed, and prints its `Measurement` as JSON. It runs only
 * as a bundle. Each has a fresh process, so that the caches and pools of one cannot change the figures of another.
 */
import { must } from "@kqueuey/base";
import { CASES } from "./cases.ts";
import { countCase } from "./count-case.ts";
import { measureProgram } from "./programs/measure-program.ts";
import { PROGRAMS } from "./programs/programs.ts";

const [name = "", seed] = process.argv.slice(2);
const program = PROGRAMS[name];
const measurement =
  program === undefined
    ? await countCase(must(CASES[name], `the case ${name}`), Number(seed), import.meta.url)
    : await measureProgram(program, Number(seed));
process.stdout.write(JSON.stringify(measurement));
