/**
 * Named random streams. Each part of a run draws from its own stream, so that removing one fault or client disturbs the
 * other draws as little as possible. Changing a stream's name changes the run of every seed.
 */
import { Prng } from "@kqueuey/base";

/** Returns the generator for `name` under `seed`. Different arguments give independent streams. */
export function stream(seed: number, name: string): Prng {
  let high = 0x811c9dc5;
  let low = 0x9e3779b9;
  const mix = (value: number): void => {
    high = Math.imul(high ^ value, 0x01000193) >>> 0;
    low = Math.imul(low ^ (value + (high >>> 13)), 0x85ebca6b) >>> 0;
  };
  for (let i = 0; i < name.length; i++) mix(name.charCodeAt(i));
  mix(seed >>> 0);
  mix(Math.floor(seed / 0x1_0000_0000));
  return new Prng((high & 0x1f_ffff) * 0x1_0000_0000 + low);
}
