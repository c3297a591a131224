export function Logo({ size = 28 }: { size?: number }) {
  return (
    <span className="logo">
      <svg width={size} height={size} viewBox="0 0 32 32" aria-hidden>
        <rect width="32" height="32" rx="8" fill="var(--accent)" />
        <g
          fill="none"
          stroke="var(--on-accent)"
          strokeWidth="2.2"
          strokeLinecap="round"
          strokeLinejoin="round"
        >
          <circle cx="16" cy="9" r="2.5" />
          <path d="M16 11.5V25M12 15h8M8 18a8 7 0 0 0 16 0" />
        </g>
      </svg>
      Holdfast
    </span>
  );
}
