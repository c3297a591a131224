import { Component, type ReactNode } from 'react';
import { t } from '../lib/i18n';
import { Button, ErrorState } from '../ui';

interface Props {
  /** A new value clears the error. */
  resetKey?: string;
  /** Shown instead of the error. */
  fallback?: ReactNode;
  children: ReactNode;
}

interface State {
  error?: unknown;
  resetKey?: string;
}

/** Catches bugs, and parts of the app that fail to load, for example after a server upgrade. */
export class ErrorBoundary extends Component<Props, State> {
  override state: State = {};

  static getDerivedStateFromError(error: unknown): State {
    return { error };
  }

  static getDerivedStateFromProps({ resetKey }: Props, state: State): State | null {
    return resetKey === state.resetKey ? null : { resetKey, error: undefined };
  }

  override render() {
    if (this.state.error === undefined) return this.props.children;
    if (this.props.fallback !== undefined) return this.props.fallback;
    const reload = <Button onPress={() => location.reload()}>{t('Reload the page')}</Button>;
    return <ErrorState title={t('Something went wrong')} error={this.state.error} actions={reload} />;
  }
}
