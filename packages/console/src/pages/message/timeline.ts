/** Builds a message's headline and its timeline: past events, its current state, and what happens next. */

import type { ExplainMessageResponse, PeekedMessage } from "@kqueuey/contract";
import { failureOf, sourceNameOf } from "../../api/dead-letter.ts";
import { describeRun, outcomeOf } from "../../messages/finished.ts";
import { duration, plural, sentence, timestamp } from "../../text/format.ts";

/** One entry of the timeline. */
export interface Step {
  readonly title: string;
  readonly text: string;
  readonly when: "past" | "now" | "next";
}

/** Returns the sentence that summarises a message. For a dead letter, it says where and why it failed. */
export function headlineOf(
  message: PeekedMessage | undefined,
  explained: ExplainMessageResponse,
): string {
  const source = message && waitingLetterSourceOf(message);
  if (message === undefined || source === undefined) return sentence(explained.text);
  const why = failureOf(message) ?? "no failure reason was reported";
  return sentence(`dead-lettered from ${source}: ${why}`);
}

/** Returns the queue in which the message failed, if it is now a dead letter that is not in flight. */
function waitingLetterSourceOf(message: PeekedMessage): string | undefined {
  return message.state === "ready" ? sourceNameOf(message) : undefined;
}

/** Returns the timeline. `receivesMax` is the number of receives after which the message is dead-lettered. */
export function timelineOf(
  message: PeekedMessage,
  explained: ExplainMessageResponse,
  receivesMax: number | undefined,
): readonly Step[] {
  const { sender, receiveCount, firstReceivedAtMs } = message;
  const sentAtMs = Number(message.sentAtMs);
  const by = sender === "" || sender === "anonymous" ? "" : ` by ${sender}`;
  const steps: Step[] = [{ title: "Sent", text: `${timestamp(sentAtMs)}${by}`, when: "past" }];
  const earlier = message.job?.attempts.findLast(({ isBeforeRedrive }) => isBeforeRedrive);
  if (earlier !== undefined) {
    const text = `It had failed at attempt ${earlier.number}. The count of attempts started again.`;
    steps.push({ title: "Redriven", text, when: "past" });
  }
  const uncounted = uncountedRunsOf(message, explained);
  const beginsUncounted = uncounted.length > 0 && hasNoEarlierAttempt(message);
  if (beginsUncounted) {
    const text = "The time of a run that used no attempt is not recorded.";
    steps.push({ title: "Received", text, when: "past" }, ...uncounted);
  }
  if (firstReceivedAtMs !== undefined) {
    const waited = duration(Number(firstReceivedAtMs) - sentAtMs);
    const text = `${timestamp(Number(firstReceivedAtMs))}, after ${waited}`;
    const title = earlier !== undefined || beginsUncounted ? "Received again" : "First attempt";
    steps.push({ title, text, when: "past" });
  }
  if (receiveCount > 1) {
    const failure = message.job?.attempts.at(-1)?.failure || failureOf(message);
    const text = failure ? `Last error: ${failure}` : "No failure reason was reported.";
    steps.push({ title: plural(receiveCount, "attempt"), text, when: "past" });
  }
  const source = waitingLetterSourceOf(message);
  if (source !== undefined) {
    const text =
      message.deadLetterSource === undefined
        ? "It does not run again unless it is redriven to another queue."
        : `It does not run in ${source} again unless it is redriven.`;
    return [...steps, { title: "Dead letter", text, when: "now" }];
  }
  if (message.isDeadLetter) {
    const title = `Dead-lettered from ${sourceNameOf(message)}`;
    steps.push({ title, text: "It was moved to the dead-letter queue.", when: "past" });
  }
  if (!beginsUncounted) {
    const order = "It may have happened before the first attempt.";
    steps.push(...uncounted.map((step) => ({ ...step, text: `${step.text} ${order}` })));
  }
  steps.push(currentStep(message, explained));
  const next = message.job?.isClosed ? undefined : nextStep(message, receivesMax);
  return next === undefined ? steps : [...steps, next];
}

/** Returns the steps for the runs that used no attempt. The cluster counts such runs, but records no times for them. */
function uncountedRunsOf(
  { finished }: PeekedMessage,
  { postponements }: ExplainMessageResponse,
): readonly Step[] {
  const steps: Step[] = [];
  if (postponements !== undefined) {
    const text = "A worker asked to run it later, which does not use an attempt.";
    steps.push({ title: "Postponed", text, when: "past" });
  }
  if ((finished?.interruptions ?? 0) > 0) {
    const text = "The shutdown of a worker ended a run, which did not use an attempt.";
    steps.push({ title: "Interrupted", text, when: "past" });
  }
  return steps;
}

/** Whether no run before the message's current or last one has used an attempt. */
function hasNoEarlierAttempt({ state, receiveCount, finished }: PeekedMessage): boolean {
  const endsWithAttempt =
    state === "in_flight" ||
    finished?.wasRunning === true ||
    finished?.outcome === "done" ||
    finished?.outcome === "dead";
  return receiveCount <= (endsWithAttempt ? 1 : 0);
}

const HELD_BACK: ReadonlySet<string> = new Set(["blocked", "paused", "full", "limited", "slot"]);

function currentStep(
  { state, finished, heldBy }: PeekedMessage,
  { reason, remainingMs, job }: ExplainMessageResponse,
): Step {
  if (finished !== undefined) {
    const text = `${timestamp(Number(finished.finishedAtMs))}. It ${describeRun(finished)}.`;
    return { title: `Finished: ${outcomeOf(finished)}`, text, when: "now" };
  }
  if (heldBy?.isCancelled)
    return { title: "Cancelled", text: "Its worker still holds its lease.", when: "now" };
  if (job?.isClosed)
    return { title: "Being cancelled", text: "It is removed after its descendants.", when: "now" };
  if (reason === "children") {
    const text = `Their counts have not changed for ${duration(Number(job?.childrenUnchangedMs ?? 0))}.`;
    return { title: "Waiting for its children", text, when: "now" };
  }
  const left = remainingMs === undefined ? "" : ` ${duration(Number(remainingMs))} more.`;
  switch (state) {
    case "delayed":
      return {
        title: "Delayed",
        text: left === "" ? "Until its delay expires." : `For${left}`,
        when: "now",
      };
    case "in_flight":
      return {
        title: "In flight",
        text: left === "" ? "A worker holds its lease." : `Its lease lasts${left}`,
        when: "now",
      };
    case "moving":
      return { title: "Moving", text: "It is being moved to another queue.", when: "now" };
    default: {
      if (!HELD_BACK.has(reason))
        return { title: "Available", text: "It can be received.", when: "now" };
      // Some reasons, such as a paused queue, have no known end time.
      const text = left === "" ? "It cannot be received now." : `For${left}`;
      return { title: "Held back", text, when: "now" };
    }
  }
}

function nextStep(
  { state, receiveCount, heldBy }: PeekedMessage,
  receivesMax: number | undefined,
): Step | undefined {
  if (heldBy?.isCancelled)
    return {
      title: "Removed",
      text: "It is removed when its handler ends or its lease expires.",
      when: "next",
    };
  const left = receivesMax === undefined ? undefined : receivesMax - receiveCount;
  if (state === "in_flight") {
    const text =
      left !== undefined && left <= 0
        ? "Or it is dead-lettered, if the lease expires first."
        : "Or it is redelivered, if the lease expires first.";
    return { title: "Acknowledged", text, when: "next" };
  }
  if (left === undefined || left <= 0) return undefined;
  return {
    title: "Received",
    text: `It is dead-lettered after ${plural(left, "more attempt")}.`,
    when: "next",
  };
}
