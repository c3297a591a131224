import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { errorMessage } from '../../api';
import { chooseLanguage, chosenLanguage, language, LANGUAGES, t, type Language } from '../../lib/i18n';
import { Button, ErrorNotice, Notice, Select } from '../../ui';
import { Section } from './parts';
import { changePreferences } from './preferences';

type Choice = Language | 'auto';

const OPTIONS: { value: Choice; label: string }[] = [
  { value: 'auto', label: t('Same as the browser') },
  ...Object.entries(LANGUAGES).map(([value, label]) => ({ value: value as Language, label })),
];

export function LanguageChoice() {
  const current = chosenLanguage() ?? 'auto';
  const [choice, setChoice] = useState<Choice>(current);
  const [mailError, setMailError] = useState<unknown>();
  // The reload waits for a button, because arrow keys change a select at each step.
  const apply = useMutation({
    mutationFn: async () => {
      chooseLanguage(choice === 'auto' ? undefined : choice);
      await changePreferences({ language: choice }).then(() => location.reload(), setMailError);
    },
  });
  return (
    <Section title={t('Language')} description={t('For this browser, and for the email that you get.')}>
      <div className="row wrap">
        <Select label={t('Language')} hideLabel value={choice} options={OPTIONS} onChange={setChoice} />
        {choice !== current && (
          <Button variant="primary" isPending={apply.isPending} onPress={() => apply.mutate()}>
            {t('Change language')}
          </Button>
        )}
      </div>
      <ErrorNotice error={apply.error} />
      {mailError !== undefined && (
        <Notice tone="danger">
          {t(
            'This browser changes its language when you reload the page. The language of email was not saved. {reason}',
            {
              reason: errorMessage(mailError),
            },
          )}
        </Notice>
      )}
      {language !== 'en' && (
        <p className="small muted">
          {t('This translation was made by a language model and may contain mistakes.')}
        </p>
      )}
    </Section>
  );
}
