import { CircleAlert, CircleCheck, X } from 'lucide-react';
import { useEffect, useState, useSyncExternalStore } from 'react';
import { errorMessage } from '../api/client';
import { t } from '../lib/i18n';
import { Button, IconButton, Spinner } from './Button';

interface ToastOptions {
  action?: { label: string; onAction: () => void };
  isError?: boolean;
  /** Shows a spinner, and stays until it is removed. */
  isPending?: boolean;
}

interface Toast extends ToastOptions {
  id: number;
  message: string;
}

const TOASTS_MAX = 3;
const listeners = new Set<() => void>();
let toasts: Toast[] = [];
let nextId = 0;

function update(next: Toast[]) {
  toasts = next;
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

function dismiss(id: number) {
  update(toasts.filter((other) => other.id !== id));
}

/** Shows a short message. Returns a function that removes it early. */
export function toast(message: string, options: ToastOptions = {}): () => void {
  const id = nextId++;
  update([...toasts, { ...options, id, message }].slice(-TOASTS_MAX));
  return () => dismiss(id);
}

export function toastError(error: unknown): void {
  toast(errorMessage(error), { isError: true });
}

function ToastView({ id, message, action, isError, isPending }: Toast) {
  const [paused, setPaused] = useState(false);
  const duration = action || isError ? 10_000 : 4_000;
  useEffect(() => {
    if (paused || isPending) return;
    const timer = setTimeout(() => dismiss(id), duration);
    return () => clearTimeout(timer);
  }, [id, duration, paused, isPending]);
  const Icon = isError ? CircleAlert : CircleCheck;
  return (
    <div
      className={isError ? 'toast toast-error' : 'toast'}
      onPointerEnter={() => setPaused(true)}
      onPointerLeave={() => setPaused(false)}
      onFocus={() => setPaused(true)}
      onBlur={() => setPaused(false)}
    >
      {isPending ? <Spinner /> : <Icon size={18} aria-hidden />}
      <p className="grow">{message}</p>
      {action && (
        <Button
          variant="ghost"
          className="toast-action"
          onPress={() => {
            dismiss(id);
            action.onAction();
          }}
        >
          {action.label}
        </Button>
      )}
      <IconButton label={t('Dismiss')} icon={X} onPress={() => dismiss(id)} />
    </div>
  );
}

export function Toasts() {
  const shown = useSyncExternalStore(subscribe, () => toasts);
  return (
    // The data attribute keeps toasts usable while a dialog is open.
    <section
      className="toasts"
      aria-label={t('Notifications')}
      aria-live="polite"
      data-react-aria-top-layer="true"
    >
      {shown.map((item) => (
        <ToastView key={item.id} {...item} />
      ))}
    </section>
  );
}
