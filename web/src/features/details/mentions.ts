// Mentions in the text of a comment. The server decides who is mentioned; this finds their places.

const MENTION = /(?<![A-Za-z0-9@])@((?:(?!,@)[\w+=,.@-])+)/g;
const PUNCTUATION = /^[+=,.@_-]*$/;

/** The text in order, with each `@login` of one of `people` replaced by that person. */
export function splitMentions<P extends { user: string }>(text: string, people: P[]): (string | P)[] {
  const longestFirst = people.toSorted((a, b) => b.user.length - a.user.length);
  const parts: (string | P)[] = [];
  let done = 0;
  for (const { 1: word = '', index } of text.matchAll(MENTION)) {
    const person = longestFirst.find(
      ({ user }) =>
        (word.startsWith(user) || word.toLowerCase().startsWith(user)) &&
        PUNCTUATION.test(word.slice(user.length)),
    );
    if (!person) continue;
    parts.push(text.slice(done, index), person);
    done = index + 1 + person.user.length;
  }
  return [...parts, text.slice(done)].filter((part) => part !== '');
}

/** The text between an `@` and the caret, while a mention is being typed. */
export function mentionBefore(text: string, caret: number): string | undefined {
  return /(?:^|[\s(,])@([^\s,]{0,64})$/.exec(text.slice(0, caret))?.[1];
}

/** Replaces the mention at the caret with `login`. The new caret is after the space that follows it. */
export function completeMention(text: string, caret: number, login: string) {
  const start = caret - (mentionBefore(text, caret)?.length ?? 0);
  const head = `${text.slice(0, start)}${login} `;
  return { text: head + text.slice(caret).replace(/^ /, ''), caret: head.length };
}
