// The audience of a large room: viewers whom the server counts, but does not list to clients.

/** Longest search text that the server accepts, characters. */
export const SEARCH_MAX = 256;

/** The server's count arrives later than joins and leaves, so a room without an audience counts its list. */
export const headcount = (listed: number, counted: number, hasAudience: boolean): number => (hasAudience ? Math.max(listed, counted) : listed);
