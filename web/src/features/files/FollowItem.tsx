import { useQuery } from '@tanstack/react-query';
import { Bell, BellOff } from 'lucide-react';
import { api, unwrap } from '../../api';
import { t } from '../../lib/i18n';
import { MenuItem, toast, toastError } from '../../ui';
import { placeName, type Place } from './operations';

export function FollowItem({ place }: { place: Place }) {
  const query = { space: place.space.id, path: place.path };
  const { data } = useQuery({
    queryKey: ['following', query.space, query.path],
    queryFn: () => unwrap(api.GET('/api/v1/files/follow', { params: { query } })),
    gcTime: 0,
  });
  const following = data?.following ?? false;
  async function toggle() {
    await unwrap(api.PUT('/api/v1/files/follow', { body: { ...query, following: !following } }));
    const name = placeName(place);
    toast(
      following
        ? t('You no longer follow “{name}”.', { name })
        : t('You will be notified when others add files to “{name}”.', { name }),
    );
  }
  return (
    <MenuItem icon={following ? BellOff : Bell} onAction={() => void toggle().catch(toastError)}>
      {following ? t('Stop following') : t('Follow')}
    </MenuItem>
  );
}
