/**
 * Converts IP addresses and ranges to strings of bits, so that an address is in a range if it starts with the range's
 * string. Filters also run in the console, where Node's parser is not available.
 */

const ADDRESS_LENGTH_MAX = 45;

/** Returns "4" or "6" followed by the bits of the address, or undefined if the text is not an address. */
export function addressBits(text: string): string | undefined {
  if (text.length > ADDRESS_LENGTH_MAX) return undefined;
  const isVersion6 = text.includes(":");
  const bits = isVersion6 ? version6Bits(text) : version4Bits(text);
  return bits === undefined ? undefined : `${isVersion6 ? 6 : 4}${bits}`;
}

/** Returns the common start of the addresses in a range such as `10.0.0.0/24`, or undefined if it is malformed. */
export function rangeBits(text: string): string | undefined {
  const [, address = "", mask] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? [];
  const bits = addressBits(address);
  const length = 1 + Number(mask);
  return bits !== undefined && length <= bits.length ? bits.slice(0, length) : undefined;
}

function version4Bits(text: string): string | undefined {
  const parts = text.split(".");
  const isByte = (part: string): boolean => /^(0|[1-9]\d{0,2})$/.test(part) && Number(part) < 256;
  if (parts.length !== 4 || !parts.every(isByte)) return undefined;
  return parts.map((part) => Number(part).toString(2).padStart(8, "0")).join("");
}

function version6Bits(text: string): string | undefined {
  // An embedded IPv4 address can only be the last group.
  if (/\..*:/.test(text)) return undefined;
  const halves = text.split("::").map(groupBits);
  const [head, tail] = halves;
  if (halves.length === 1) return head?.length === 128 ? head : undefined;
  if (halves.length > 2 || head === undefined || tail === undefined) return undefined;
  return head.length + tail.length < 128 ? head.padEnd(128 - tail.length, "0") + tail : undefined;
}

function groupBits(text: string): string | undefined {
  if (text === "") return "";
  const groups = text.split(":").map((group) => {
    if (!/^[0-9a-f]{1,4}$/i.test(group)) return version4Bits(group);
    return Number.parseInt(group, 16).toString(2).padStart(16, "0");
  });
  return groups.includes(undefined) ? undefined : groups.join("");
}
