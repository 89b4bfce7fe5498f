/**
 * The interpreter for the transcripts in testdata/jobs/. Commands address queue 1 unless they have `queue=2`. The clock
 * starts at 1s, and times are written as in script.ts.
 *
 *     set [retry=INITIAL] [group-in-flight=] [per-second=] · wait TIME · depth
 *     send [slot=] [priority=] [group=] [ttl=] [keep=] [children=] [parent=SEQUENCE index=] · receive
 *     fail SEQUENCE/TOKEN [hold=] · complete SEQUENCE/TOKEN [result=] [then=QUEUE [inherits=yes]]
 *     cancel SEQUENCE · result SEQUENCE · reschedule SEQUENCE [incomplete=yes]
 *     report    copies the endings of children to their parents, as the leader does
 */

import { groupId, must } from "@kqueuey/base";
import type { ScriptCommand } from "@kqueuey/base/testing";
import { PRIORITIES } from "../src/format/messages/message-options.ts";
import type { JobAttributes } from "../src/format/queues/job-attributes.ts";
import {
  encodeClearReports,
  encodeReportChildren,
  type Place,
  queueId,
  sequence,
} from "../src/index.ts";
import type { TestLease } from "./commands.ts";
import { entryOf } from "./driver.ts";
import { encoded } from "./group-commands.ts";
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
        const { status, value, children } = must(driver.result(Number(words[0])), "queue 1");
        const counts = children === undefined ? "" : JSON.stringify(children);
        return `${status} ${String.fromCharCode(...value)}${counts}`.trim();
      }
      case "report": {
        const reports = driver.machine.unreported.reportsFor(groupId(0));
        const [outcome] = [encodeReportChildren, encodeClearReports].flatMap((encode) =>
          driver.apply(
            entryOf(
              encoded((writer) => encode(writer, reports)),
              driver.timeMs,
            ),
          ),
        );
        return show(must(outcome, "the outcome of a report"));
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
        children: values.has("children") ? Number(values.get("children")) : undefined,
        place: placeOf(command),
      };
      return { op: "sendJobs", queue, messages: [message] };
    }
    case "fail": {
      const holdGroupMs = durationOf(command, "hold") ?? 0;
      return { op: "releaseJobs", queue, lease: lease(), usesRetryPolicy: true, holdGroupMs };
    }
    case "complete": {
      const followUp = {
        target: Number(values.get("then")),
        inheritsParent: values.has("inherits") || undefined,
      };
      const messages = values.has("then") ? [followUp] : [];
      return { op: name, queue, lease: lease(), result: values.get("result") ?? "", messages };
    }
    case "cancel":
      return { op: "changeMessage", queue, action: name, message: Number(words[0]) };
    case "reschedule": {
      const acceptsIncomplete = values.has("incomplete") || undefined;
      return {
        op: "changeMessage",
        queue,
        action: name,
        message: Number(words[0]),
        acceptsIncomplete,
      };
    }
    default:
      throw new Error(`no such command: ${name}`);
  }
}

/** Parents are in queue 1. */
function placeOf({ values }: ScriptCommand): Place | undefined {
  if (!values.has("parent")) return undefined;
  const parent = {
    group: groupId(0),
    queueId: queueId(1),
    sequence: sequence(Number(values.get("parent"))),
  };
  return { index: Number(values.get("index")), ...parent };
}

function durationOf({ values }: ScriptCommand, name: string): number | undefined {
  const text = values.get(name);
  return text === undefined ? undefined : parseMs(text);
}
