/**
 * Encodes the size of a body record in 8 bits (5 of exponent, 3 of mantissa), rounding up by at most 1/8. This lets the
 * index enforce byte limits without reading bodies.
 */

/** Returns the size class for `bytes`. */
export function sizeClassOf(bytes: number): number {
  if (bytes < 16) return bytes;
  let exponent = 31 - Math.clz32(bytes);
  const shift = exponent - 3;
  let mantissa = (bytes + (1 << shift) - 1) >>> shift;
  if (mantissa === 16) {
    mantissa = 8;
    exponent += 1;
  }
  return ((exponent - 2) << 3) | (mantissa - 8);
}

/** Returns the largest size in a size class. */
export function sizeOfClass(sizeClass: number): number {
  if (sizeClass < 16) return sizeClass;
  return ((sizeClass & 7) + 8) * (1 << ((sizeClass >>> 3) - 1));
}
