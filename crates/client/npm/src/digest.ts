// A short name for a value that must not be stored or shown itself.

/** The 64-bit FNV-1a of a value's JSON. Pages without TLS have no `crypto.subtle`, and that could not answer at once. */
export function digest(value: unknown): string {
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(JSON.stringify(value))) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash.toString(16);
}
