/**
 * The interpreter for the transcripts in testdata/jobs/. Commands address queue 1 unless they have `queue=2`. The clock
 * starts at 1s, and times are written as in script.ts.
 *
 *     set [retry=INITIAL] [group-in-flight=] [per-second=] · wait TIME · depth
 *     send [slot=] [priority=] [group=] [ttl=] [keep=] · receive
 *     fail SEQUENCE/TOKEN [hold=] · complete SEQUENCE/TOKEN [result=] [then=QUEUE]
 *     cancel SEQUENCE · result SEQUENCE
 */

import { must } from "@kqueuey/base";
import type { ScriptCommand } from "@kqueuey/base/testing";
import { PRIORITIES } from "../src/format/messages/message-options.ts";
import type { JobAttributes } from "../src/format/queues/job-attributes.ts";
import type { TestLease } from "./commands.ts";
import type { JobCommand } from "./job-driver.ts";
import { atOnce, JobDriver, perSecond } from "./job-driver.ts";
import { parseMs, readLeases, show } from "./script.ts";
import { showMs } from "./script-queries.ts";

export class JobScript {
  readonly #driver = new JobDriver({}, {});

  execute(command: ScriptCommand): string {
    const { name, words, values } = command;
    const driver = this.#driver;
    const queue = Number(values.get("queue") ?? 1);
    switch (name) {
      case "set":
        return driver
          .run([{ op: "set", queue, attributes: { jobs: readAttributes(command) } }])
          .map(show)
          .join();
      case "receive":
        return driver
          .run([{ op: "receive", queue, limit: 10 }])
          .map(show)
          .join();
      case "wait":
        driver.advance(parseMs(words[0] ?? ""));
        return `now ${showMs(driver.timeMs)}`;
      case "depth": {
        const [available, inFlight, delayed] = driver.depth(queue);
        return `available=${available} in-flight=${inFlight} delayed=${delayed}`;
      }
      case "result": {
        const { status, value } = must(driver.result(Number(words[0])), "queue 1");
        return `${status} ${String.fromCharCode(...value)}`.trim();
      }
      default:
        return show(driver.job(readJobCommand(command, queue)));
    }
  }
}

function readAttributes(command: ScriptCommand): JobAttributes {
  const initialMs = durationOf(command, "retry") ?? 0;
  const rate = command.values.get("per-second");
  return {
    retry: { initialMs, maxMs: 60_000, factorPercent: 200, jitterPercent: 0 },
    groupLimit: atOnce(Number(command.values.get("group-in-flight") ?? 0)),
    ...(rate !== undefined && { limit: perSecond(Number(rate)) }),
  };
}

function readJobCommand(command: ScriptCommand, queue: number): JobCommand {
  const { name, words, values } = command;
  const lease = (): TestLease => must(readLeases(words, 0)[0], "a lease");
  switch (name) {
    case "send": {
      const message = {
        slot: values.get("slot"),
        priority: PRIORITIES.find((each) => each === values.get("priority")),
        group: values.get("group"),
        ttlMs: durationOf(command, "ttl"),
        keepResultMs: durationOf(command, "keep"),
      };
      return { op: "sendJobs", queue, messages: [message] };
    }
    case "fail": {
      const holdGroupMs = durationOf(command, "hold") ?? 0;
      return { op: "releaseJobs", queue, lease: lease(), usesRetryPolicy: true, holdGroupMs };
    }
    case "complete": {
      const messages = values.has("then") ? [{ target: Number(values.get("then")) }] : [];
      return { op: name, queue, lease: lease(), result: values.get("result") ?? "", messages };
    }
    case "cancel":
      return { op: "changeMessage", queue, action: name, message: Number(words[0]) };
    default:
      throw new Error(`no such command: ${name}`);
  }
}

function durationOf({ values }: ScriptCommand, name: string): number | undefined {
  const text = values.get(name);
  return text === undefined ? undefined : parseMs(text);
}
