/** Builds a message's timeline: past events, its current state, and what happens next. */
import type { ExplainMessageResponse, PeekedMessage } from "@kqueuey/contract";
import { duration, moment, plural } from "../../figures/words.ts";

/** One entry of the timeline. */
export interface Step {
  readonly title: string;
  readonly text: string;
  readonly when: "past" | "now" | "next";
}

/** Returns the timeline. `receivesMax` is the number of receives after which the message is dead-lettered. */
export function lifeOf(
  message: PeekedMessage,
  explained: ExplainMessageResponse,
  receivesMax: number | undefined,
): readonly Step[] {
  const { sender, receiveCount, firstReceivedAtMs } = message;
  const sentAtMs = Number(message.sentAtMs);
  const by = sender === "" || sender === "anonymous" ? "" : ` by ${sender}`;
  const steps: Step[] = [{ title: "Sent", text: `${moment(sentAtMs)}${by}`, when: "past" }];
  if (firstReceivedAtMs !== undefined) {
    const waited = duration(Number(firstReceivedAtMs) - sentAtMs);
    const text = `${moment(Number(firstReceivedAtMs))}, after ${waited}`;
    steps.push({ title: "First received", text, when: "past" });
  }
  if (receiveCount > 1) {
    const text = "Each time the work was not done before the lease was over, or it was given back.";
    steps.push({ title: `Received ${plural(receiveCount, "time")}`, text, when: "past" });
  }
  if (message.deadLetterSource !== undefined) {
    const title = `Set aside from ${message.deadLetterSource}`;
    steps.push({ title, text: "It is a dead letter.", when: "past" });
  }
  steps.push(nowOf(message, explained));
  const next = nextOf(message, receivesMax);
  return next === undefined ? steps : [...steps, next];
}

const HELD_BACK: ReadonlySet<string> = new Set(["blocked", "paused", "full"]);

function nowOf({ state }: PeekedMessage, { reason, remainingMs }: ExplainMessageResponse): Step {
  const left = remainingMs === undefined ? "" : ` ${duration(Number(remainingMs))} more.`;
  switch (state) {
    case "delayed":
      return {
        title: "Delayed",
        text: left === "" ? "Until its delay ends." : `For${left}`,
        when: "now",
      };
    case "in_flight":
      return {
        title: "With a worker",
        text: left === "" ? "It has the lease." : `Its lease lasts${left}`,
        when: "now",
      };
    case "moving":
      return { title: "Moving", text: "It is on its way to another queue.", when: "now" };
    default: {
      // Some reasons, such as a paused queue, have no known end time.
      const text = HELD_BACK.has(reason) ? "It is held back." : "It can be received.";
      return {
        title: "In the queue",
        text: left === "" ? text : `Held back for${left}`,
        when: "now",
      };
    }
  }
}

function nextOf(
  { state, receiveCount }: PeekedMessage,
  receivesMax: number | undefined,
): Step | undefined {
  const left = receivesMax === undefined ? undefined : receivesMax - receiveCount;
  if (state === "in_flight") {
    const text =
      left !== undefined && left <= 0
        ? "Or it becomes a dead letter, if its worker does not finish in time."
        : "Or it comes again, if its worker does not finish in time.";
    return { title: "Done", text, when: "next" };
  }
  if (left === undefined || left <= 0) return undefined;
  return {
    title: "Received",
    text: `It becomes a dead letter after ${plural(left, "more receive")}.`,
    when: "next",
  };
}
