// Random numbers that are the same in every run.

/** Returns a replacement for `Math.random`: the linear congruential generator of Numerical Recipes. */
export function seededRandom(seed) {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
}
