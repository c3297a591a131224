import { t } from '../../lib/i18n';
import { Checkbox } from '../../ui';
import { FolderField } from '../FolderField';

export interface MountChoice {
  isChosen: boolean;
  folder: string;
  isAdded: boolean;
}

export function MountCard({
  choice,
  onChange,
}: {
  choice: MountChoice;
  onChange: (choice: MountChoice) => void;
}) {
  return (
    <fieldset className="card stack" aria-label={t('Files on demand')} disabled={choice.isAdded}>
      <div>
        <Checkbox isSelected={choice.isChosen} onChange={(isChosen) => onChange({ ...choice, isChosen })}>
          <b>{t('Files on demand')}</b>
        </Checkbox>
        <p className="muted">
          {t(
            'Shows all your spaces and shares in one folder. Files are downloaded when you open them, and your changes are uploaded.',
          )}{' '}
          {choice.isChosen &&
            t('To save disk space, untick the spaces above: a ticked space is also downloaded in full.')}
        </p>
      </div>
      {choice.isChosen && (
        <FolderField
          label={t('Empty or new folder on this computer')}
          value={choice.folder}
          newName={t('Cloud')}
          onChange={(folder) => onChange({ ...choice, folder })}
        />
      )}
    </fieldset>
  );
}
