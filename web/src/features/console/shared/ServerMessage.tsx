import { asSentence } from '../../../lib/format';

/** A message from the server, with its `commands` set as code. */
export function ServerMessage({ children }: { children: string }) {
  return asSentence(children)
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
