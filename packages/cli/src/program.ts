/** Builds the command tree and runs one command line. */
import type { Command } from "commander";
import { addShortVerbs } from "./args/command-tree.ts";
import { assignHelpSections, shortenHelp } from "./args/help-layout.ts";
import { reorderArguments } from "./args/reorder.ts";
import { exampleText } from "./cluster/cluster-command.ts";
import { addClusterLost } from "./commands/cluster/lost.ts";
import {
  addClusterDrain,
  addClusterInvite,
  addClusterRemove,
  addClusterReplace,
  addClusterTransfer,
  addClusterUpgrade,
} from "./commands/cluster/members.ts";
import { addClusterNodes } from "./commands/cluster/nodes.ts";
import { addClusterPlan } from "./commands/cluster/plan.ts";
import { addClusterSecure } from "./commands/cluster/secure.ts";
import { addClusterStatus } from "./commands/cluster/status.ts";
import { addDlq } from "./commands/dlq/dlq.ts";
import { addGroupCancel } from "./commands/group/cancel.ts";
import { addGroupList } from "./commands/group/list.ts";
import { addGroupPause, addGroupResume } from "./commands/group/pause.ts";
import { addGroupSet } from "./commands/group/set.ts";
import { addKeyCreate } from "./commands/key/create.ts";
import { addKeyList, addKeyShow } from "./commands/key/list.ts";
import { addKeyReseal, addKeyRevoke, addKeyRotate } from "./commands/key/rotate.ts";
import { addKeySet } from "./commands/key/set.ts";
import { addAck } from "./commands/message/ack.ts";
import { addMessageCancel, addMessageReschedule } from "./commands/message/change.ts";
import { addMessageChildren } from "./commands/message/children.ts";
import { addMessageExplain } from "./commands/message/explain.ts";
import { addExtend } from "./commands/message/extend.ts";
import { addFind } from "./commands/message/find.ts";
import { addHistory } from "./commands/message/history.ts";
import { addMessagePeek } from "./commands/message/peek.ts";
import { addReceive } from "./commands/message/receive.ts";
import { addRelease } from "./commands/message/release.ts";
import { addMessageResult } from "./commands/message/result.ts";
import { addSend } from "./commands/message/send.ts";
import { addMessageShow } from "./commands/message/show.ts";
import { addMoveCommand } from "./commands/move/move.ts";
import { addStatefulSet } from "./commands/node/statefulset.ts";
import { addQueueCreate } from "./commands/queue/create.ts";
import { addQueueDelete } from "./commands/queue/delete.ts";
import { addQueueList } from "./commands/queue/list.ts";
import { addQueuePause, addQueueResume } from "./commands/queue/pause.ts";
import { addQueuePurge } from "./commands/queue/purge.ts";
import { addQueueSet } from "./commands/queue/set.ts";
import { addQueueShow } from "./commands/queue/show.ts";
import { addScheduleControls } from "./commands/schedule/control.ts";
import { addScheduleList, addScheduleShow } from "./commands/schedule/list.ts";
import { addSchedulePut } from "./commands/schedule/put.ts";
import {
  type AddCommand,
  loadCommands,
  SERVER_COMMANDS,
  serverCommandsIn,
} from "./commands/server-commands.ts";
import { addBench } from "./commands/tools/bench.ts";
import { addCerts } from "./commands/tools/certs.ts";
import { addCompletion } from "./commands/tools/completion.ts";
import { addContext } from "./commands/tools/context.ts";
import { addDoctor } from "./commands/tools/doctor.ts";
import { addTop } from "./commands/tools/top.ts";
import { addVersion } from "./commands/tools/version.ts";
import { addWorkers } from "./commands/tools/workers.ts";
import { addTopicCreate, addTopicSet } from "./commands/topic/configure.ts";
import { addTopicList } from "./commands/topic/list.ts";
import { addPublish } from "./commands/topic/publish.ts";
import { addTopicDelete, addTopicDiscard, addTopicUnsubscribe } from "./commands/topic/remove.ts";
import { addTopicShow } from "./commands/topic/show.ts";
import { addTopicSubscribe } from "./commands/topic/subscribe.ts";
import { addWork } from "./commands/work/work.ts";
import type { CliContext } from "./environment.ts";
import { EXIT_CODE_HELP } from "./errors/exit-code.ts";
import { createRootCommand, type PreparedProgram, runProgram } from "./root-command.ts";

/** Runs a command line, given without `node` and the script name, and returns the exit code. Never throws. */
export function runCli(args: readonly string[], context: CliContext): Promise<number> {
  return runProgram(args, context, prepareProgram);
}

/**
 * Builds the command tree and reorders the arguments. Commands that import the server are loaded only when invoked, so
 * that the others start quickly.
 */
async function prepareProgram(
  args: readonly string[],
  context: CliContext,
): Promise<PreparedProgram> {
  const program = buildProgram(context);
  if (args.includes("--all")) program.addHelpText("after", `\n${EXIT_CODE_HELP}`);
  else shortenHelp(program);
  const ordered = reorderArguments(program, args);
  const { path, words, unknown } = ordered;
  const called = unknown === undefined ? [path[0], words[0] === "help" ? words[1] : ""] : args;
  const needed = serverCommandsIn(called);
  if (needed.length === 0) return [program, ordered];
  const loaded = buildProgram(context, await loadCommands(needed));
  return [loaded, reorderArguments(loaded, args)];
}

/** Builds the complete command tree, including the lazily loaded server commands. */
export async function buildFullProgram(context: CliContext): Promise<Command> {
  return buildProgram(context, await loadCommands(SERVER_COMMANDS));
}

/** Builds the command tree. A server command that is not in `loaded` is a placeholder with only a name and a summary. */
function buildProgram(context: CliContext, loaded?: ReadonlyMap<string, AddCommand>): Command {
  const program = createRootCommand(context);
  for (const { name, summary } of SERVER_COMMANDS) {
    const add = loaded?.get(name);
    if (add === undefined) program.command(name).summary(summary);
    else add(program, context);
  }
  const queue = program
    .command("queue")
    .summary("create, inspect, change and delete queues")
    .addHelpText("after", exampleText(["kqueuey queue create orders", "kqueuey queue list"]));
  for (const add of [
    addQueueCreate,
    addQueueList,
    addQueueShow,
    addQueueSet,
    addQueueDelete,
    addQueuePurge,
    addQueuePause,
    addQueueResume,
  ]) {
    add(queue, context);
  }
  for (const add of [addSend, addReceive, addAck, addExtend, addRelease]) add(program, context);
  for (const add of [addWork, addMessage, addGroup, addSchedule, addDlq]) add(program, context);
  for (const add of [addTopic, addPublish, addCluster, addKeys]) add(program, context);
  for (const add of [addTop, addDoctor, addBench, addCerts, addContext]) add(program, context);
  for (const add of [addWorkers, addFind, addHistory, addMoveCommand]) add(program, context);
  addCompletion(program, context, async (words) =>
    serverCommandsIn(words).length > 0 ? buildFullProgram(context) : program,
  );
  addVersion(program, context);
  addStatefulSet(program, context);
  addShortVerbs(program);
  assignHelpSections(program);
  return program;
}

function addMessage(program: Command, context: CliContext): void {
  const message = program
    .command("message")
    .summary("inspect, cancel and reschedule messages; show results")
    .addHelpText("after", exampleText(["kqueuey message peek orders"]));
  for (const add of [
    addMessagePeek,
    addMessageShow,
    addMessageExplain,
    addMessageChildren,
    addMessageCancel,
    addMessageReschedule,
    addMessageResult,
  ]) {
    add(message, context);
  }
}

function addGroup(program: Command, context: CliContext): void {
  const group = program
    .command("group")
    .summary("list, pause, limit and cancel message groups, such as tenants")
    .addHelpText(
      "after",
      exampleText(["kqueuey group list webhooks", "kqueuey group pause webhooks customer-7"]),
    );
  for (const add of [addGroupList, addGroupPause, addGroupResume, addGroupSet, addGroupCancel]) {
    add(group, context);
  }
}

function addSchedule(program: Command, context: CliContext): void {
  const schedule = program
    .command("schedule")
    .summary("send messages at regular times")
    .addHelpText(
      "after",
      exampleText([
        'kqueuey schedule put reports nightly --cron "0 3 * * *"',
        "kqueuey schedule list",
      ]),
    );
  for (const add of [addSchedulePut, addScheduleList, addScheduleShow, addScheduleControls]) {
    add(schedule, context);
  }
}

function addTopic(program: Command, context: CliContext): void {
  const topic = program
    .command("topic")
    .summary("manage topics, which copy each message to several queues")
    .addHelpText(
      "after",
      exampleText([
        "kqueuey topic subscribe orders billing",
        'kqueuey publish orders "hello"',
        "kqueuey topic show orders",
      ]),
    );
  for (const add of [
    addTopicCreate,
    addTopicList,
    addTopicShow,
    addTopicSet,
    addTopicSubscribe,
    addTopicUnsubscribe,
    addTopicDiscard,
    addTopicDelete,
  ]) {
    add(topic, context);
  }
}

function addCluster(program: Command, context: CliContext): void {
  const cluster = program
    .command("cluster")
    .summary("show cluster status; add, replace and remove nodes")
    .addHelpText("after", exampleText(["kqueuey cluster status", "kqueuey cluster replace 3"]));
  for (const add of [
    addClusterStatus,
    addClusterNodes,
    addClusterInvite,
    addClusterReplace,
    addClusterRemove,
    addClusterDrain,
    addClusterTransfer,
    addClusterUpgrade,
    addClusterPlan,
    addClusterLost,
    addClusterSecure,
  ]) {
    add(cluster, context);
  }
}

function addKeys(program: Command, context: CliContext): void {
  const key = program
    .command("key")
    .summary("manage access keys and their rights")
    .addHelpText(
      "after",
      exampleText(['kqueuey key create shop --allow "send:orders-*"', "kqueuey key list"]),
    );
  for (const add of [
    addKeyCreate,
    addKeyList,
    addKeyShow,
    addKeySet,
    addKeyRotate,
    addKeyRevoke,
    addKeyReseal,
  ]) {
    add(key, context);
  }
}
