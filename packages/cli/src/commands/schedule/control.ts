/** `kqueuey schedule pause`, `resume`, `run` and `delete`: the commands that act on an existing schedule. */
import type { CallOptions, QueueHandle } from "@kqueuey/client";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";

interface Control {
  readonly verb: string;
  readonly summary: string;
  readonly description: string;
  /** Makes the call. `subject` names the schedule and its queue, for the text. */
  run(
    queue: QueueHandle,
    schedule: { readonly name: string; readonly subject: string },
    options: CallOptions,
  ): Promise<{ readonly json: object; readonly text: string }>;
}

const CONTROLS: readonly Control[] = [
  {
    verb: "pause",
    summary: "stop a schedule until it is resumed",
    description: "Stops a schedule from sending. The messages that it has sent stay in the queue.",
    async run(queue, { name, subject }, options) {
      const { changed } = await queue.pauseSchedule(name, options);
      const text = changed ? `paused ${subject}` : `${subject} was already paused`;
      return { json: { paused: true, changed }, text };
    },
  },
  {
    verb: "resume",
    summary: "resume a paused schedule",
    description: "Resumes a schedule. It does not make up for the runs during the pause.",
    async run(queue, { name, subject }, options) {
      const { changed } = await queue.resumeSchedule(name, options);
      const text = changed ? `resumed ${subject}` : `${subject} was not paused`;
      return { json: { paused: false, changed }, text };
    },
  },
  {
    verb: "run",
    summary: "send a schedule's message now",
    description: "Sends a schedule's message now, even if it is paused. The next run is unchanged.",
    async run(queue, { name }, options) {
      const { messageId } = await queue.runSchedule(name, options);
      return { json: { messageId }, text: `sent ${messageId}` };
    },
  },
  {
    verb: "delete",
    summary: "delete a schedule",
    description: "Deletes a schedule. The messages that it has sent stay in the queue.",
    async run(queue, { name, subject }, options) {
      await queue.deleteSchedule(name, options);
      return { json: {}, text: `deleted ${subject}` };
    },
  },
];

/** Registers the four commands. */
export function addScheduleControls(parent: Command, context: CliContext): void {
  for (const control of CONTROLS) {
    const command = parent
      .command(control.verb)
      .summary(control.summary)
      .description(control.description)
      .argument("<queue>", "queue name")
      .argument("<name>", "schedule name");
    addClusterOptions(command, [`kqueuey schedule ${control.verb} reports nightly`]).action(
      async (queue: string, name: string, options: ClusterOptions) => {
        const subject = `schedule ${name} of queue ${queue}`;
        const { json, text } = await withClient(context, options, (client) =>
          control.run(client.queue(queue), { name, subject }, { signal: context.signal }),
        );
        print(context, options, { json: { queue, name, ...json }, text: `${text}\n` });
      },
    );
  }
}
