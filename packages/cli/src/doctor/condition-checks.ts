/** Converts the conditions and the diagnoses that nodes report into findings of `kqueuey doctor`. */
import { type Diagnosis, describeCondition, parseDiagnoses } from "@kqueuey/contract";
import type { Finding } from "./finding.ts";

/** Reports a node's conditions, with the details from its metrics if it has any. */
export function checkConditions(
  conditions: readonly string[],
  metrics: string,
  where: string,
): readonly Finding[] {
  const explained = parseDiagnoses(metrics);
  const unexplained = conditions
    .filter((name) => !explained.some(({ condition }) => condition === name))
    .map((condition): Diagnosis => ({ condition }));
  return [...unexplained, ...explained].flatMap(({ condition, why, queues, advice }) => {
    if (condition === undefined) return [];
    if (condition === "certificate.ends" && conditions.includes("certificate.expired")) return [];
    const { severity, summary, advice: generalAdvice } = describeCondition(condition);
    const what = withQueues(why === undefined ? summary : `${summary}: ${why}`, queues);
    return { severity, where, what, next: advice ?? generalAdvice };
  });
}

/** Reports the queues whose calls fail. `metrics` are those of all nodes, and equal reports are merged. */
export function checkFailingCalls(metrics: string): readonly Finding[] {
  const findings = new Map<string, Finding>();
  for (const { condition, why, queues, advice = "kqueuey top" } of parseDiagnoses(metrics)) {
    if (condition !== undefined || why === undefined) continue;
    const what = withQueues(why, queues);
    findings.set(what, { severity: "warning", where: "queues", what, next: advice });
  }
  return [...findings.values()];
}

function withQueues(text: string, queues: string | undefined): string {
  return queues === undefined ? text : `${text}; affects ${queues}`;
}
