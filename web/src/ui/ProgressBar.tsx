interface ProgressBarProps {
  label: string;
  /** From 0 to 1. Leave it out when the progress is unknown. */
  value?: number;
  danger?: boolean;
}

export function ProgressBar({ label, value, danger }: ProgressBarProps) {
  const percent = value === undefined ? undefined : Math.min(100, Math.max(0, value * 100 || 0));
  return (
    <div
      className={danger ? 'progress progress-danger' : 'progress'}
      role="progressbar"
      aria-label={label}
      aria-valuenow={percent === undefined ? undefined : Math.round(percent)}
    >
      <div className="progress-fill" style={percent === undefined ? undefined : { width: `${percent}%` }} />
    </div>
  );
}
