/**
 * Replays the recorded results of queue attributes as flags and in YAML. Each line of a file in testdata/attributes has
 * commands for a new queue, and after "=>" the error or the result of the last one. The first line shows the defaults,
 * which the other lines leave out. `vitest --update` records the result of a new line.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { attributePairs } from "./attributes.ts";

test.each(["flags", "yaml"])(
  "each attribute value in %s gives the recorded result",
  async (name) => {
    const file = fileURLToPath(
      new URL(`../../../testdata/attributes/${name}.txt`, import.meta.url),
    );
    let yaml = "";
    const { run, client } = setUp({ readFile: () => Buffer.from(yaml) });
    const own = await client("dead");
    const runStep = async (queue: string, step: string): Promise<readonly string[]> => {
      const [verb = "", ...words] = step.replace(".fifo", "").split(" ");
      yaml = `queues: { dead: {}, ${queue}: { ${words.join(" ")} } }`;
      const flags = verb === "set" ? [...words, "--json"] : words;
      const args = verb === "apply" ? [verb, "q.yaml"] : ["queue", verb, queue, ...flags];
      const { code, out, err } = await run(...args);
      if (code !== 0)
        return [`exit ${code}`, ...linesOf(err).filter((line) => !/--help/.test(line))];
      const { attributes } = await own.describeQueue(queue);
      const pairs = [...attributePairs(attributes), ["partitions", attributes.partitions ?? 1]];
      const output = verb === "set" ? [out.replace(/\s/g, "")] : linesOf(out);
      return [...new Set([...output, ...pairs.map((pair) => pair.join(": "))])];
    };
    let defaults: readonly string[] | undefined;
    let transcript = "";
    for (const line of linesOf(readFileSync(file, "utf8"))) {
      const [input = ""] = line.split(" => ");
      const queue = input.includes(".fifo") ? "q.fifo" : "q";
      let all: readonly string[] = [];
      for (const step of input.split(" ; ")) all = await runStep(queue, step);
      const shown = all.filter((each) => defaults?.includes(each) !== true);
      transcript += `${input} => ${shown.join(" | ") || "defaults"}\n`;
      defaults ??= all;
      // The queue does not exist if its creation was refused.
      await own.deleteQueue(queue).catch(() => undefined);
    }
    await expect(transcript).toMatchFileSnapshot(file);
  },
);

function linesOf(text: string): readonly string[] {
  return text.trim().split(/\s*\n\s*/);
}
