// Ports for servers that cannot choose their own. All ports are free in a worker's network namespace.

/** Below Linux's ephemeral ports, one of which any connection could take before the server has opened it. */
let next = 24_000;

/** Returns the first of `count` consecutive ports that this worker has not handed out before. */
export function reservePorts(count = 1) {
  const first = next;
  next += count;
  return first;
}
