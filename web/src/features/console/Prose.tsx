import { sentence } from './shared';

const FIRST_WORDS = /^(add|check|device|free|host|if|more|renew|run|see|start|swap|upgrade|wait|when)[ ;]/;

/** A message from the server, with its `commands` set as code. */
export function Prose({ children }: { children: string }) {
  const text = FIRST_WORDS.test(children) ? children.charAt(0).toUpperCase() + children.slice(1) : children;
  return sentence(text)
    .split('`')
    .map((part, index) =>
      index % 2 === 1 ? (
        <code key={index} className="inline-code">
          {part}
        </code>
      ) : (
        part
      ),
    );
}
