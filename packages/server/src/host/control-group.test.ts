/** Tests reading CPU and memory limits from both versions of control groups. */
import { expect, test } from "vitest";
import { cpuQuota, memoryQuota } from "./control-group.ts";

const V1 = "/sys/fs/cgroup/cpu";

test.each<[string, string, Record<string, string>, number]>([
  ["a system without control groups", "", {}, Infinity],
  [
    "a version 2 group without a quota",
    "0::/\n",
    { "/sys/fs/cgroup/cpu.max": "max 100000\n" },
    Infinity,
  ],
  ["a version 2 container", "0::/\n", { "/sys/fs/cgroup/cpu.max": "150000 100000\n" }, 1.5],
  [
    "a version 2 service in a slice with a lower quota",
    "0::/a.slice/b.service\n",
    {
      "/sys/fs/cgroup/a.slice/cpu.max": "200000 100000\n",
      "/sys/fs/cgroup/a.slice/b.service/cpu.max": "800000 100000\n",
    },
    2,
  ],
  [
    "a version 1 container whose group is mounted as the root",
    "5:memory:/docker/1\n4:cpu,cpuacct:/docker/1\n",
    { [`${V1}/cpu.cfs_quota_us`]: "300000\n", [`${V1}/cpu.cfs_period_us`]: "100000\n" },
    3,
  ],
  [
    "a version 1 group without a quota",
    "4:cpu:/\n",
    { [`${V1}/cpu.cfs_quota_us`]: "-1\n", [`${V1}/cpu.cfs_period_us`]: "100000\n" },
    Infinity,
  ],
])("the CPU quota of %s is found", (_what, groups, files, cores) => {
  expect(cpuQuota((path) => (path === "/proc/self/cgroup" ? groups : (files[path] ?? "")))).toBe(
    cores,
  );
});

test.each<[string, string, Record<string, string>, number]>([
  ["a version 2 group without a limit", "0::/\n", { "memory.max": "max\n" }, Infinity],
  [
    "a version 2 service in a slice with a limit",
    "0::/a.slice/b.service\n",
    { "a.slice/memory.max": "4096\n", "a.slice/b.service/memory.max": "max\n" },
    4096,
  ],
  [
    "a version 1 container in a task with a limit",
    "5:memory:/task/1\n4:cpu:/\n",
    {
      "memory/task/memory.limit_in_bytes": "4096\n",
      "memory/task/1/memory.limit_in_bytes": "9223372036854771712\n",
    },
    4096,
  ],
])("the memory limit of %s is found", (_what, groups, files, bytes) => {
  const read = (path: string): string =>
    path === "/proc/self/cgroup" ? groups : (files[path.replace("/sys/fs/cgroup/", "")] ?? "");
  expect(memoryQuota(read)).toBe(bytes);
});
