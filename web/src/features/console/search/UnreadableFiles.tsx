import { Link } from 'react-aria-components';
import { unwrap, type AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';
import { Button, Name } from '../../../ui';
import { admin, Section, Table, useAdminChange, useCanChange, type Column } from '../shared';

type Unreadable = AdminSchemas['UnreadableFileShown'];

/** By code. The other reasons have details that only the server's English text gives. */
const REASONS: Record<string, string> = {
  too_large: t('The file is too large to process.'),
  too_slow: t('The file takes too long to process.'),
  protected: t('The file is protected by a password.'),
  damaged: t('The file is damaged, or its content does not match its extension.'),
};

const NAME_COLUMN: Column<Unreadable> = { title: t('File'), cell: ({ key }) => <Name>{key ?? ''}</Name> };

const COLUMNS: Column<Unreadable>[] = [
  {
    title: t('Bucket'),
    cell: ({ bucket }) => (
      <Link href={routes.bucket(bucket)}>
        <Name>{bucket}</Name>
      </Link>
    ),
  },
  { title: t('Reason'), cell: ({ code, reason }) => REASONS[code] ?? reason },
];

/** `files` has no names. Each request for them is audited, so that list is not refreshed. */
export function UnreadableFiles({ files }: { files: readonly Unreadable[] }) {
  const inspect = useAdminChange(() => unwrap(admin.POST('/v1/search/inspect')));
  const named = inspect.data?.unreadable;
  const canChange = useCanChange();
  return (
    <Section
      title={t('Files that could not be read')}
      description={t(
        'Search still finds them by name. Only the latest are listed. Showing their names is recorded in the audit log.',
      )}
      actions={
        canChange &&
        (named ?? files).length > 0 && (
          <Button onPress={() => (named ? inspect.reset() : inspect.mutate())}>
            {named ? t('Hide file names') : t('Show file names')}
          </Button>
        )
      }
    >
      <Table
        label={t('Files that could not be read')}
        columns={named ? [NAME_COLUMN, ...COLUMNS] : COLUMNS}
        rows={named ?? files}
        rowKey={(_, index) => String(index)}
        empty={t('No file has failed so far.')}
      />
    </Section>
  );
}
