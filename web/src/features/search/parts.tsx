// What the results page and the list under the search box both show of a result.
import { spaceLabel, spaceName, type Space } from '../../api';
import { joinPath, parentPath } from '../../lib/paths';
import type { Result } from './results';

/** The last two words of a longer text. */
const LEAD = /^.+?(?=(\s\S{1,12}){2}\s?$|\S{12}$)/su;

export function locationOf(result: Result, space: Space | undefined): string {
  const top = !space ? result.space_name : space.shared ? spaceLabel(space) : spaceName(space);
  return joinPath(top, parentPath(result.path));
}

/** A short passage has one line, which begins just before the first match. */
export function Passage({ parts, isShort = false }: { parts: Result['passage']; isShort?: boolean }) {
  if (parts.length === 0) return null;
  return (
    <p className={`search-passage small ${isShort ? 'truncate muted' : ''}`} dir="auto">
      {parts.map(({ text, is_match }, index) => {
        if (is_match) return <mark key={index}>{text}</mark>;
        return isShort && index === 0 ? text.replace(LEAD, '…') : text;
      })}
    </p>
  );
}
