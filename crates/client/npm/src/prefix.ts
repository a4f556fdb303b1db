// The prefix of a feed that serves several queries.

/** No id is longer. */
const LENGTH_MAX = 256;

/** The longest text with which both begin. It ends between two characters, because a URL cannot carry half of one. */
export function commonPrefix(one: string, other: string): string {
  let length = 0;
  while (length < Math.min(one.length, LENGTH_MAX) && one[length] === other[length]) length += 1;
  return one.slice(0, length).replace(/[\ud800-\udbff]$/, "");
}
