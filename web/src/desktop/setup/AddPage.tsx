import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import { errorMessage } from '../../api/client';
import { t } from '../../lib/i18n';
import { Button, Checkbox, ErrorNotice, Page, Select } from '../../ui';
import { call, useCall, type Account, type Overview, type Space } from '../api';
import { accountName, Loaded } from '../parts';
import { routes } from '../routes';
import { isBelowAny } from '../SubfolderTree';
import { MountCard, type MountChoice } from './MountCard';
import { SignInPage } from './SignInPage';
import { SpaceCard, type SpaceChoice } from './SpaceCard';

interface Props {
  overview: Overview;
  account: Account;
}

export function AddPage({ overview, account }: Props) {
  const query = useCall('spaces', { account: account.id });
  if (query.error && account.is_signed_out) return <SignInPage overview={overview} account={account} />;
  const description = (
    <>
      {t('Signed in as {name}.', { name: accountName(account) })}{' '}
      <a href={routes.signIn()}>{t('Add an account')}</a>
    </>
  );
  return (
    <Page title={t('Choose what to sync')} description={description}>
      {overview.accounts.length > 1 && (
        <Select
          label={t('Account')}
          value={account.id}
          options={overview.accounts.map((one) => ({ value: one.id, label: accountName(one) }))}
          onChange={(id) => location.replace(routes.add(id))}
        />
      )}
      <Loaded query={query}>{(offer) => <AddForm overview={overview} account={account} {...offer} />}</Loaded>
    </Page>
  );
}

function AddForm({
  overview,
  account: { id: account },
  spaces,
  mount_folder,
}: Props & { spaces: Space[]; mount_folder: string }) {
  const [choices, setChoices] = useState(() =>
    spaces.map((space): SpaceChoice => ({
      ...space,
      isChosen: space.is_new || space.is_suggested,
      without: [],
      warning: null,
      confirmed: false,
    })),
  );
  const [mount, setMount] = useState<MountChoice>({ isChosen: false, folder: mount_folder, isAdded: false });
  const [autostart, setAutostart] = useState(
    overview.folders.length > 0 ? overview.autostart : overview.suggests_autostart,
  );
  const update = (index: number, change: Partial<SpaceChoice>) =>
    setChoices((all) => all.map((choice, at) => (at === index ? { ...choice, ...change } : choice)));

  /** Each step records its success, so that another attempt does not repeat it. */
  async function addAll() {
    const pending = [...choices.entries()].filter(
      ([, choice]) => choice.isChosen && choice.synced_at === null,
    );
    const hasFolders = overview.folders.some((folder) => folder.account === account);
    if (pending.length === 0 && !mount.isChosen && !hasFolders)
      throw new Error(t('Choose at least one space.'));
    for (const [index, choice] of pending) {
      const warning = await addFolder(account, choice);
      update(index, warning ? { warning } : { synced_at: choice.folder });
      if (warning) {
        throw new Error(
          t(
            'Other people may see files that are already on this computer. Confirm that above, or choose an empty folder.',
          ),
        );
      }
    }
    if (mount.isChosen && !mount.isAdded) {
      await call('add-mount', { account, folder: mount.folder });
      setMount({ ...mount, isAdded: true });
    }
    await call('finish-setup', { account, autostart });
    location.replace(overview.closes_after_setup ? routes.done : routes.activity);
  }
  const submit = useMutation({ mutationFn: addAll });

  return (
    <Form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        submit.mutate();
      }}
    >
      {/* A warning must not arrive for a folder that has been edited meanwhile. */}
      <fieldset className="stack" disabled={submit.isPending}>
        {choices.map((choice, index) => (
          <SpaceCard
            key={index}
            account={account}
            choice={choice}
            onChange={(change) => update(index, change)}
          />
        ))}
        <p className="muted">{t('Files that are already in a folder are kept and uploaded.')}</p>
        {overview.can_mount && <MountCard choice={mount} onChange={setMount} />}
        <Checkbox isSelected={autostart} onChange={setAutostart}>
          {t('Start Holdfast when I log in')}
        </Checkbox>
      </fieldset>
      <ErrorNotice error={submit.error} />
      <div>
        <Button type="submit" variant="primary" isPending={submit.isPending}>
          {t('Start syncing')}
        </Button>
      </div>
    </Form>
  );
}

/** Returns a warning if the folder was not added. */
async function addFolder(account: string, choice: SpaceChoice): Promise<string | null> {
  const { is_new, folder, confirmed } = choice;
  const space = choice.name.trim();
  const without = choice.without.filter((path) => !isBelowAny(path, choice.without));
  try {
    return (await call('add-folder', { account, space, is_new, folder, without, confirmed })).warning;
  } catch (cause) {
    throw new Error(`${space}: ${errorMessage(cause)}`, { cause });
  }
}
