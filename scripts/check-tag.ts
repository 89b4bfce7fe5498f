/** `check-tag.ts TAG`: stops the publishing workflow unless the repository has the version that the tag names. */
import { ROOT } from "./bootstrap.mjs";
import { tagProblems } from "./release/tag-problems.ts";

const problems = tagProblems(ROOT, process.argv[2] ?? "");
for (const problem of problems) console.error(problem);
process.exitCode = problems.length === 0 ? 0 : 1;
