import { useEffect, useState } from 'react';
import { call } from '../api';

/** Transfers come in bursts, so the speed is an average over this many seconds. */
const WINDOW_SECONDS = 5;

/** Bytes per second, in both directions together. It asks each second, because the counters do not end a long poll. */
export function useSpeed(): number {
  const [samples, setSamples] = useState<{ ms: number; bytes: number }[]>([]);
  useEffect(() => {
    async function measure() {
      const { sent, received } = await call('overview', {});
      const sample = { ms: performance.now(), bytes: sent + received };
      setSamples((all) => [
        ...all.filter(({ bytes }) => bytes <= sample.bytes).slice(-WINDOW_SECONDS),
        sample,
      ]);
    }
    const timer = setInterval(() => void measure().catch(() => setSamples([])), 1000);
    return () => clearInterval(timer);
  }, []);
  const [first, last] = [samples[0], samples.at(-1)];
  return first && last && last.ms > first.ms ? ((last.bytes - first.bytes) * 1000) / (last.ms - first.ms) : 0;
}
