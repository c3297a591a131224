import { Ellipsis, ExternalLink, FolderOpen, History, Link2, Share2 } from 'lucide-react';
import { t } from '../../lib/i18n';
import { IconButton, Menu, MenuItem, toast, toastError } from '../../ui';
import { call, type Place } from '../api';

async function copyLink(place: Place) {
  const { url } = await call('link', place);
  await navigator.clipboard.writeText(url).then(
    () => toast(t('Link copied. Everyone who has it can download.')),
    () => toast(t('The browser did not allow copying. The address is {url}', { url }), { isError: true }),
  );
}

async function openWebApp(place: Place, action: 'open' | 'share' | 'versions') {
  const { url } = await call('web-address', { ...place, action });
  const open = () => {
    // With "noopener", a blocked tab could not be told from an opened one.
    const tab = window.open(url);
    if (tab) tab.opener = null;
    else toast(t('The browser blocked the new tab.'), { action: { label: t('Open'), onAction: open } });
  };
  open();
}

export function ShowButton(place: Place) {
  return (
    <IconButton
      label={t('Show in folder')}
      icon={FolderOpen}
      onPress={() => void call('show', place).catch(toastError)}
    />
  );
}

export function FileActions({ isShareable = true, ...place }: Place & { isShareable?: boolean }) {
  const web = (action: Parameters<typeof openWebApp>[1]) => () =>
    void openWebApp(place, action).catch(toastError);
  return (
    <>
      <ShowButton {...place} />
      <Menu trigger={<IconButton label={t('Actions')} icon={Ellipsis} isDisabled={!isShareable} />}>
        <MenuItem icon={Share2} onAction={web('share')}>
          {t('Share')}
        </MenuItem>
        {place.path && (
          <>
            <MenuItem icon={Link2} onAction={() => void copyLink(place).catch(toastError)}>
              {t('Copy public link')}
            </MenuItem>
            <MenuItem icon={History} onAction={web('versions')}>
              {t('Version history')}
            </MenuItem>
          </>
        )}
        <MenuItem icon={ExternalLink} onAction={web('open')}>
          {t('Open in the web app')}
        </MenuItem>
      </Menu>
    </>
  );
}
