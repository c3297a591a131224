import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import { queryClient, sessionQuery, unwrap } from '../../../api';
import { asSentence } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Button, Checkbox, ErrorNotice, Notice, Page, toast } from '../../../ui';
import {
  admin,
  adminQuery,
  ChangeButton,
  ConfirmChange,
  Loaded,
  Section,
  ServerMessage,
  useAdminQuery,
  useCanChange,
} from '../shared';
import { DirectoryCheck } from './DirectoryCheck';
import { LdapFields } from './LdapFields';
import { Mappings } from './Mappings';
import { OidcFields } from './OidcFields';
import { ScimTokens } from './ScimTokens';
import { effectsOf, NEW_LDAP, NEW_OIDC, withDefaults, withoutBlanks, type Settings } from './settings';
import './sign-on.css';

export function SignOnPage() {
  const query = useAdminQuery('/v1/sign-on', {});
  return (
    <Page
      title={t('Sign-on')}
      description={t(
        'Local accounts always keep their passwords, so a provider that is down cannot lock them out.',
      )}
    >
      <Loaded query={query} rows={6}>
        {(saved) => (
          <>
            <SettingsForm saved={withDefaults(saved)} />
            {saved.ldap && <DirectoryCheck />}
            <ScimTokens hasProvider={!!saved.oidc} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function SettingsForm({ saved }: { saved: Settings }) {
  const [draft, setDraft] = useState<Settings>();
  const [isConfirming, setIsConfirming] = useState(false);
  const settings = draft ?? saved;
  const body = withoutBlanks(settings);
  const effects = effectsOf(saved, body);

  async function store() {
    const stored = await unwrap(admin.PUT('/v1/sign-on', { body }));
    queryClient.setQueryData(adminQuery('/v1/sign-on', {}).queryKey, stored);
    setDraft(undefined);
    toast(t('The sign-on settings are saved.'));
    void queryClient.invalidateQueries({ queryKey: sessionQuery.queryKey });
  }
  const save = useMutation({ mutationFn: store });
  const test = useMutation({
    mutationFn: () => unwrap(admin.POST('/v1/sign-on/test', { body })),
  });
  function edit(next: Settings | undefined) {
    setDraft(next);
    save.reset();
    test.reset();
  }

  return (
    <>
      <Form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          if (effects.length > 0) setIsConfirming(true);
          else if (!save.isPending) save.mutate();
        }}
      >
        <Fields saved={saved} settings={settings} onChange={(change) => edit({ ...settings, ...change })} />
        <div className="sign-on-bar stack">
          {test.data && settings.oidc && (
            <Verdict
              name="OpenID Connect"
              error={test.data.oidc_error}
              success={t('The provider answers. Only a sign-in tests the client secret.')}
            />
          )}
          {test.data && settings.ldap && (
            <Verdict
              name="LDAP"
              error={test.data.ldap_error}
              success={t('Connecting, binding and searching work.')}
            />
          )}
          {test.data?.warnings.map((warning) => (
            <div key={warning} role="status">
              <Notice tone="warning">
                <strong>{t('If you save:')}</strong> <ServerMessage>{warning}</ServerMessage>
              </Notice>
            </div>
          ))}
          <ErrorNotice error={save.error ?? test.error} />
          <div className="row wrap">
            <ChangeButton type="submit" variant="primary" isDisabled={!draft} isPending={save.isPending}>
              {t('Save')}
            </ChangeButton>
            <ChangeButton
              isDisabled={!settings.oidc && !settings.ldap}
              isPending={test.isPending}
              onPress={() => test.mutate()}
            >
              {t('Test connection')}
            </ChangeButton>
            {draft && (
              <Button variant="ghost" onPress={() => edit(undefined)}>
                {t('Discard')}
              </Button>
            )}
          </div>
        </div>
      </Form>
      {isConfirming && (
        <ConfirmChange
          title={t('Change how people sign in?')}
          confirmLabel={t('Save changes')}
          onConfirm={store}
          onClose={() => setIsConfirming(false)}
        >
          {effects.map((effect) => (
            <p key={effect}>{effect}</p>
          ))}
        </ConfirmChange>
      )}
    </>
  );
}

function Verdict({ name, error, success }: { name: string; error?: string | null; success: string }) {
  return (
    <div role={error ? undefined : 'status'}>
      <Notice tone={error ? 'danger' : 'accent'}>
        <strong>{name}:</strong> {error ? asSentence(error) : success}
      </Notice>
    </div>
  );
}

interface FieldsProps {
  saved: Settings;
  settings: Settings;
  onChange: (change: Partial<Settings>) => void;
}

function Fields({ saved, settings, onChange }: FieldsProps) {
  const { oidc, ldap } = settings;
  return (
    <fieldset className="sign-on-form stack" disabled={!useCanChange()}>
      <Section
        title={t('Two-step verification')}
        description={t('App passwords and paired devices work without a code. Each user’s page lists them.')}
      >
        <Checkbox isSelected={settings.require_totp} onChange={(on) => onChange({ require_totp: on })}>
          {t('Require it for local accounts')}
        </Checkbox>
      </Section>
      <Section
        title={t('OpenID Connect')}
        description={t('For Keycloak, Authentik, Entra ID and others. The first sign-in creates the user.')}
      >
        <Checkbox
          isSelected={!!oidc}
          onChange={(on) => onChange({ oidc: on ? (saved.oidc ?? NEW_OIDC) : null })}
        >
          {t('Use OpenID Connect')}
        </Checkbox>
        {oidc && <OidcFields value={oidc} saved={saved.oidc} onChange={(next) => onChange({ oidc: next })} />}
      </Section>
      <Section
        title={t('LDAP or Active Directory')}
        description={t('People enter their directory name and password on the sign-in page.')}
      >
        <Checkbox
          isSelected={!!ldap}
          onChange={(on) => onChange({ ldap: on ? (saved.ldap ?? NEW_LDAP) : null })}
        >
          {t('Use a directory')}
        </Checkbox>
        {ldap && <LdapFields value={ldap} saved={saved.ldap} onChange={(next) => onChange({ ldap: next })} />}
      </Section>
      <Mappings settings={settings} onChange={onChange} />
    </fieldset>
  );
}
