/** Converts the conditions and the diagnoses that nodes report into findings of `kqueuey doctor`. */
import { type Diagnosis, describeCondition } from "@kqueuey/contract";
import { shellWord } from "../render/shell-word.ts";
import { type Finding, formatNames } from "./finding.ts";

/** Reports a node's conditions, with the details from its diagnoses. */
export function checkConditions(
  conditions: readonly string[],
  explained: readonly Diagnosis[],
  where: string,
): readonly Finding[] {
  const unexplained = conditions
    .filter((name) => !explained.some(({ condition }) => condition === name))
    .map((condition): Diagnosis => ({ condition }));
  return [...unexplained, ...explained].flatMap(({ condition, why, queues, advice }) => {
    if (condition === undefined) return [];
    if (condition === "certificate.ends" && conditions.includes("certificate.expired")) return [];
    const { severity, summary, advice: generalAdvice } = describeCondition(condition);
    const what = withQueues(why === undefined ? summary : `${summary}: ${why}`, queues);
    return { severity, where, kind: condition, what, next: advice ?? generalAdvice };
  });
}

/** Notes the queues that workers poll although they do not exist. `polls` are the diagnoses of all nodes. */
export function checkMissingQueues(polls: readonly Diagnosis[]): readonly Finding[] {
  const queues = new Set(polls.flatMap(({ missingQueue }) => missingQueue ?? []));
  return [...queues].sort().map((queue) => {
    const workers = polls.flatMap((each) =>
      each.missingQueue === queue ? (each.worker ?? []) : [],
    );
    const who = formatNames([...new Set(workers)].sort()) || "a worker";
    return {
      severity: "ok",
      where: "queues",
      what: `queue ${queue} does not exist, but ${who} polled it within the last minute`,
      next: `correct the queue name in the worker, or run kqueuey queue create ${shellWord(queue)}`,
    };
  });
}

function withQueues(text: string, queues: string | undefined): string {
  return queues === undefined ? text : `${text}; affects ${queues}`;
}
