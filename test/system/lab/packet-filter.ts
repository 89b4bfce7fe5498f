/**
 * Generates a classic BPF program that drops a host's outgoing packets, for the direct-action mode of `tc`. The kernels
 * that run the tests often lack `netem` and `gact`, whereas this needs only `cls_bpf`.
 */

/** A drop rule for packets to one address. Packets to other addresses pass. */
export interface DropRule {
  /** An IPv4 address in dotted notation, such as 10.77.0.2. */
  readonly to: string;
  /** The fraction of packets to drop: 1 cuts the link and 0 drops nothing. */
  readonly lossRate: number;
}

interface Instruction {
  readonly code: number;
  /** The number of instructions to skip if a comparison is true, and if it is false. */
  readonly yes?: number;
  readonly no?: number;
  readonly operand: number;
}

const LOAD_WORD = 0x20;
const LOAD_HALF = 0x28;
const IF_EQUAL = 0x15;
const IF_AT_LEAST = 0x35;
const RETURN = 0x06;

const TYPE_OFFSET = 12;
const DESTINATION_OFFSET = 30;
const IPV4 = 0x0800;
/** A load from this offset returns a random number instead of packet data (SKF_AD_OFF + SKF_AD_RANDOM). */
const RANDOM_OFFSET = 0xfffff038;

const PASS: Instruction = { code: RETURN, operand: 0 };
const DROP: Instruction = { code: RETURN, operand: 2 };

/** Returns the program in the bytecode notation of `tc`. Packets other than IPv4, such as ARP, always pass. */
export function packetFilter(rules: readonly DropRule[]): string {
  const program = [
    { code: LOAD_HALF, operand: TYPE_OFFSET },
    { code: IF_EQUAL, yes: 1, no: 0, operand: IPV4 },
    PASS,
    ...rules.filter((rule) => rule.lossRate > 0).flatMap(compileRule),
    PASS,
  ];
  const lines = program.map(
    ({ code, yes = 0, no = 0, operand }: Instruction) => `${code} ${yes} ${no} ${operand}`,
  );
  return `${program.length},${lines.join(",")}`;
}

function compileRule({ to, lossRate }: DropRule): Instruction[] {
  const action: readonly Instruction[] =
    lossRate >= 1
      ? [DROP]
      : [
          { code: LOAD_WORD, operand: RANDOM_OFFSET },
          { code: IF_AT_LEAST, yes: 1, no: 0, operand: Math.round(lossRate * 0xffff_ffff) },
          DROP,
          PASS,
        ];
  return [
    { code: LOAD_WORD, operand: DESTINATION_OFFSET },
    { code: IF_EQUAL, yes: 0, no: action.length, operand: numberOf(to) },
    ...action,
  ];
}

function numberOf(address: string): number {
  return address.split(".").reduce((sum, part) => sum * 256 + Number(part), 0);
}
