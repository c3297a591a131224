/** Control characters, and the direction overrides that can disguise an extension. */
const INVISIBLE = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** A user's name for something, safe to put into a sentence. */
export function displayName(name: string): string {
  return name.replace(INVISIBLE, '\ufffd');
}

/** A file name or path on one line, cut with an ellipsis. */
export function Name({ children, className = '' }: { children: string; className?: string }) {
  const text = displayName(children);
  return (
    <span className={`name ${className}`} title={text}>
      {text}
    </span>
  );
}
