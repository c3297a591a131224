import { useState } from 'react';
import { asSentence } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Button, Name } from '../../ui';
import { call, type Folder, type Question } from '../api';
import { Action } from '../parts';
import { RemoveDialog } from '../settings/FolderDialogs';

const SENDING = {
  text: t(
    'Everyone who has access gets the changes that you send. If you keep the server’s files, your new and edited files move to .holdfast/unsent in this folder.',
  ),
  confirm: t('Send my changes'),
  undo: t('Keep the server’s files'),
};

const TEXTS: Record<Question['kind'], { title: string; text: string; confirm: string; undo?: string }> = {
  'mass-deletion': {
    title: t('Delete many files?'),
    text: t(
      'These deletions wait for your answer. Restoring gets the files back from the side that still has them.',
    ),
    confirm: t('Delete the files'),
    undo: t('Restore the files'),
  },
  'space-replaced': {
    title: t('Sync with the new space?'),
    text: t(
      'It may belong to another user. Syncing uploads all files of this folder to it, and downloads its files.',
    ),
    confirm: t('Upload to the new space'),
  },
  'access-restored': { title: t('Your access has returned'), ...SENDING },
  'restricted-folder-gone': { title: t('A restricted folder is gone'), ...SENDING },
  'folder-replaced': { title: t('A shared folder has replaced yours'), ...SENDING },
};

export function QuestionCard({ folder, question }: { folder: Folder; question: Question }) {
  const [isRemoving, setIsRemoving] = useState(false);
  const { title, text, confirm, undo } = TEXTS[question.kind];
  const isDeletion = question.kind === 'mass-deletion';
  const examples = folder.transfers.filter(({ direction }) => !isDeletion || direction.startsWith('delete'));
  const answer = (undo: boolean) => () => call('answer', { directory: folder.directory, undo });
  return (
    <div className="card stack" role="group" aria-label={title}>
      <div>
        <h2>{title}</h2>
        <Name className="small muted">{folder.directory}</Name>
      </div>
      <p>
        {asSentence(question.summary)} {text}
      </p>
      {examples.length > 0 && (
        <div>
          <h3>{t('For example')}</h3>
          <ul className="examples small muted">
            {examples.map(({ path }, index) => (
              <li key={index}>
                <Name>{path}</Name>
              </li>
            ))}
          </ul>
        </div>
      )}
      <div className="row wrap">
        {undo ? (
          <Action run={answer(true)}>{undo}</Action>
        ) : (
          <Button onPress={() => setIsRemoving(true)}>{t('Stop syncing')}</Button>
        )}
        <Action variant={isDeletion ? 'danger' : 'secondary'} run={answer(false)}>
          {confirm}
        </Action>
      </div>
      {isRemoving && <RemoveDialog folder={folder} onClose={() => setIsRemoving(false)} />}
    </div>
  );
}
