/** A card's main number. */
export function Figure({ value, children }: { value: string; children: string }) {
  return (
    <p className="figure">
      <strong>{value}</strong> <span className="muted">{children}</span>
    </p>
  );
}
