/** Returns a function that runs at most `count` jobs at once, in order. A job that is aborted while it waits never runs. */
export function slots(count: number) {
  const waiting: (() => void)[] = [];
  let free = count;
  return async <T>(signal: AbortSignal, job: () => Promise<T>): Promise<T> => {
    if (free > 0) free -= 1;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      signal.throwIfAborted();
      return await job();
    } finally {
      const next = waiting.shift();
      if (next) next();
      else free += 1;
    }
  };
}
