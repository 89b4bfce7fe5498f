/** Tests the job control options of `queue create` and `queue set`, and how `queue show` prints them. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

const ALL =
  "--rate 600/m --burst 3 --in-flight 5 --group-rate 1/30s --retry-initial 10s --retry-factor 1.5 " +
  "--max-messages 1000 --dead-letter-expired --strict-priority --dead-letter-queue dead --attempts 3";
const ALL_OFF =
  "--rate off --in-flight off --group-rate off --retry-initial off --max-messages off " +
  "--no-dead-letter-expired --no-strict-priority --remove-dead-letter";

async function setUpQueue(flags: string): Promise<{
  readonly set: (flags: string) => Promise<unknown>;
  readonly run: ReturnType<typeof setUp>["run"];
}> {
  const { run, client } = setUp();
  const own = await client("dead");
  expect(await run("queue", "create", "q", ...flags.split(" "))).toMatchObject({
    code: 0,
    err: "",
  });
  const set = async (changes: string): Promise<unknown> => {
    expect(await run("queue", "set", "q", ...changes.split(" "))).toMatchObject({
      code: 0,
      err: "",
    });
    return (await own.describeQueue("q")).attributes;
  };
  return { set, run };
}

test("queue show lists every job control attribute, and none after they are turned off", async () => {
  const { set, run } = await setUpQueue(ALL);
  await run("send", "q", "x", "--priority", "high");
  const { out } = await run("queue", "show", "q");
  for (const line of [
    "available by priority 1 high, 0 normal, 0 low",
    "retry policy after 10s, factor 1.5, at most 1h, 20 % jitter",
    "limit 600/m, burst 3, 5 in flight",
    "limit per group 1/30s, burst 1",
    "maximum messages 1,000",
    "expired messages dead-lettered",
    "strict priority yes",
  ]) {
    expect(out.replace(/ +/g, " ").split("\n")).toContain(line);
  }
  const plain = JSON.parse((await run("queue", "show", "dead", "--json")).out).attributes;
  expect(await set(ALL_OFF)).toEqual({ ...plain, attempts: undefined, deadLetter: undefined });
});

test("an option changes one part of a limit or retry policy and keeps the others", async () => {
  const { set } = await setUpQueue(ALL);
  expect(await set("--in-flight 9 --retry-initial 2h")).toMatchObject({
    limit: { inFlight: 9, rate: { count: 600, perMs: 60_000, burst: 3 } },
    retry: { initialMs: 7_200_000, maxMs: 7_200_000, factor: 1.5 },
  });
  expect(await set("--burst 7")).toMatchObject({ limit: { rate: { count: 600, burst: 7 } } });
  expect(await set("--rate 2/s")).toHaveProperty("limit", {
    inFlight: 9,
    rate: { count: 2, perMs: 1_000, burst: 7 },
  });
  expect(await set("--rate off")).toHaveProperty("limit", { inFlight: 9 });
});

test.each([
  ["--", "", ["limit"]],
  ["--group-", "", ["groupLimit"]],
  ["--group-", " --for-group big", ["groupOverrides", "big"]],
])(
  "%srate%s keeps a chosen burst, and replaces the default burst of the old rate",
  async (prefix, group, path) => {
    const { set, run } = await setUpQueue(`${prefix}rate 10/s`);
    const burst = [...path, "rate", "burst"];
    expect(await set(`${prefix}rate 2000/s${group}`)).toHaveProperty(burst, 100);
    expect(await set(`${prefix}rate 10000/30d${group}`)).toHaveProperty(burst, 1);
    await set(`${prefix}burst 10000${group}`);
    expect(await set(`${prefix}rate 20000/30d${group}`)).toHaveProperty(burst, 10_000);
    const lowering = `queue set q ${prefix}rate 5000/30d${group}`;
    expect((await run(...lowering.split(" "))).out).toContain("kept the burst of 10,000");
  },
);

test("a new override takes over the chosen burst of the group limit", async () => {
  const { set } = await setUpQueue("--group-rate 10/s --group-burst 40");
  const changed = await set("--for-group big --group-rate 50/s");
  expect(changed).toHaveProperty("groupOverrides.big.rate.burst", 40);
});

test("an override starts from the group limit, and is changed or removed without touching the others", async () => {
  const { set } = await setUpQueue("--group-in-flight 2");
  const big = { inFlight: 2, rate: { count: 50, perMs: 1_000, burst: 2 } };
  await set("--for-group big --group-rate 50/s");
  const exempted = await set("--for-group free --group-in-flight off");
  expect(exempted).toHaveProperty("groupLimit", { inFlight: 2 });
  expect(exempted).toHaveProperty("groupOverrides", { big, free: {} });
  expect(await set("--remove-override free")).toHaveProperty("groupOverrides", { big });
  expect(await set("--remove-all-overrides")).not.toHaveProperty("groupOverrides");
});

test.each([
  ["--rate 10", "--rate 10: it must be a whole number per period"],
  ["--in-flight 0", "from 1 to 1000000, or be off"],
  ["--group-burst 5", "--group-burst requires a rate"],
  ["--for-group a --rate 1/s", "--for-group requires --group-rate"],
  ["--retry-factor 3", "requires a first delay"],
  ["--retry-initial 1m --retry-max 1s", "must not be shorter than --retry-initial"],
  ["--rate 200000/s", "--rate"],
  ["--rate 1/d --burst 1000", "--burst is 1000"],
])("queue set %s is a usage error", async (flags, expected) => {
  const { run, client } = setUp();
  await client("q");
  const { code, err } = await run("queue", "set", "q", ...flags.split(" "));
  expect([code, err]).toEqual([2, expect.stringContaining(expected)]);
});
