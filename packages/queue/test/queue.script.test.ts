/**
 * Runs every script transcript in testdata/. `REWRITE=1` records the actual output instead; review the diff afterwards.
 */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { runScript } from "@kqueuey/base/testing";
import { expect, it } from "vitest";
import { JobScript } from "./job-script.ts";
import { PartitionScript } from "./partition-script.ts";
import { Script } from "./script.ts";
import { TopicScript } from "./topic-script.ts";

/** Each folder has its own script language. */
const INTERPRETERS = {
  "": Script,
  "jobs/": JobScript,
  "partitions/": PartitionScript,
  "topics/": TopicScript,
};

for (const [path, Interpreter] of Object.entries(INTERPRETERS)) {
  const folder = new URL(`../testdata/${path}`, import.meta.url);
  for (const name of readdirSync(folder).filter((file) => file.endsWith(".txt"))) {
    it(path + name, () => {
      const file = new URL(name, folder);
      const script = new Interpreter();
      const result = runScript(readFileSync(file, "utf8"), (command) => script.execute(command));
      if (process.env["REWRITE"] === "1") writeFileSync(file, result.rewritten);
      else expect(result.failures.join("\n")).toBe("");
    });
  }
}
