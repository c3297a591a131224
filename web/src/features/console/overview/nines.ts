/** Rounded down, so that an estimate never looks better than it is. */
export const floored = (value: number) => (Math.floor(value * 10) / 10).toFixed(1);
export const nines = (value: number) => `${floored(value)} nines`;
