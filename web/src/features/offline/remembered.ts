// What the app needs to start without the server. It is kept only while its user is signed in.
import type { Profile, Session, Space } from '../../api';

export const REMEMBERED_KEY = 'holdfast.last-user';

interface Remembered {
  user: Profile;
  previews: Session['previews'];
  spaces?: Space[];
}

export function recall(): Remembered | undefined {
  try {
    return (JSON.parse(localStorage.getItem(REMEMBERED_KEY) ?? 'null') as Remembered | null) ?? undefined;
  } catch {
    return undefined;
  }
}

function write(remembered: Remembered | undefined) {
  try {
    // If the new value does not fit, the previous user's must not stay.
    if (recall()?.user.name !== remembered?.user.name) localStorage.removeItem(REMEMBERED_KEY);
    if (remembered) localStorage.setItem(REMEMBERED_KEY, JSON.stringify(remembered));
  } catch {
    // Storage is blocked or full. The app then needs the server to start.
  }
}

export function forgetUser() {
  write(undefined);
}

export function rememberSession({ user, previews }: Session) {
  const last = recall();
  const spaces = last?.user.name === user?.name ? last?.spaces : undefined;
  // The console needs the server, so the role is left out.
  write(user && { user: { ...user, role: undefined }, previews, spaces });
}

export function rememberSpaces(user: Profile | undefined, spaces: Space[]) {
  const last = recall();
  if (last && last.user.name === user?.name) write({ ...last, spaces });
}
