import { useEffect, useState } from 'react';

/**
 * Runs `load` whenever it changes, and keeps the previous result until the next one arrives. Link pages have no query
 * cache, and file contents should not stay in one.
 */
export function useLoad<T>(load: (signal: AbortSignal) => Promise<T>) {
  const [state, setState] = useState<{ data?: T; error?: unknown }>({});
  const [attempt, setAttempt] = useState(0);
  useEffect(() => {
    const controller = new AbortController();
    const show = (next: { data?: T; error?: unknown }) => {
      if (!controller.signal.aborted) setState(next);
    };
    load(controller.signal).then(
      (data) => show({ data }),
      (error: unknown) => show({ error }),
    );
    return () => controller.abort();
  }, [load, attempt]);
  const retry = () => {
    setState({});
    setAttempt(attempt + 1);
  };
  return { ...state, retry };
}
