import { useQuery } from '@tanstack/react-query';
import {
  Ellipsis,
  KeyRound,
  Lock,
  Shield,
  ShieldOff,
  UserCheck,
  UserPlus,
  UserRound,
  UserX,
} from 'lucide-react';
import { useState } from 'react';
import { api, queryClient, unwrap, useUser, type Schemas } from '../../api';
import {
  Badge,
  Button,
  Checkbox,
  ConfirmDialog,
  EmptyState,
  FormDialog,
  IconButton,
  Menu,
  MenuItem,
  Name,
  Page,
  TextField,
  toast,
  toastError,
} from '../../ui';
import { Rows } from './parts';

const queryKey = ['people'];

async function changePerson(name: string, body: Schemas['PersonChange']) {
  await unwrap(api.PATCH('/api/v1/people/{name}', { params: { path: { name } }, body }));
  await queryClient.invalidateQueries({ queryKey });
}

export function PeoplePage() {
  const user = useUser();
  const allowed = user?.administrator === true;
  const people = useQuery({ queryKey, queryFn: () => unwrap(api.GET('/api/v1/people')), enabled: allowed });
  const [adding, setAdding] = useState(false);
  if (!allowed) {
    return (
      <Page title="People">
        <EmptyState icon={Lock} title="Only administrators can manage people" />
      </Page>
    );
  }
  return (
    <Page
      title="People"
      description="Everyone with an account on this server."
      actions={
        <Button variant="primary" icon={UserPlus} onPress={() => setAdding(true)}>
          Add person
        </Button>
      }
    >
      <Rows query={people} empty="Nobody has an account.">
        {(person) => <PersonRow key={person.name} person={person} isSelf={person.name === user.name} />}
      </Rows>
      {adding && <AddDialog onClose={() => setAdding(false)} />}
    </Page>
  );
}

function PersonRow({ person, isSelf }: { person: Schemas['Person']; isSelf: boolean }) {
  const { name, administrator, disabled } = person;
  const [dialog, setDialog] = useState<'password' | 'disable' | 'promote'>();
  const hasFullName = person.display_name !== '' && person.display_name !== name;
  const detail = [hasFullName && name, isSelf && 'You'].filter(Boolean).join(' · ');
  const close = () => setDialog(undefined);
  const change = (body: Schemas['PersonChange']) => void changePerson(name, body).catch(toastError);
  return (
    <li className="list-row">
      <UserRound className="muted" size={20} aria-hidden />
      <div className="grow">
        <Name>{person.display_name || name}</Name>
        {detail && <Name className="muted small">{detail}</Name>}
      </div>
      {disabled ? (
        <Badge tone="warning">Disabled</Badge>
      ) : (
        administrator && <Badge tone="accent">Administrator</Badge>
      )}
      {!isSelf && (
        <Menu trigger={<IconButton label={`Actions for ${name}`} icon={Ellipsis} />}>
          <MenuItem icon={KeyRound} onAction={() => setDialog('password')}>
            Set password
          </MenuItem>
          {administrator ? (
            <MenuItem icon={ShieldOff} onAction={() => change({ administrator: false })}>
              Remove administrator role
            </MenuItem>
          ) : (
            <MenuItem icon={Shield} onAction={() => setDialog('promote')}>
              Make administrator
            </MenuItem>
          )}
          {disabled ? (
            <MenuItem icon={UserCheck} onAction={() => change({ disabled: false })}>
              Enable
            </MenuItem>
          ) : (
            <MenuItem icon={UserX} danger onAction={() => setDialog('disable')}>
              Disable
            </MenuItem>
          )}
        </Menu>
      )}
      {dialog === 'password' && <PasswordDialog name={name} onClose={close} />}
      {dialog === 'promote' && (
        <ConfirmDialog
          title={`Make ${name} an administrator?`}
          confirmLabel="Make administrator"
          onClose={close}
          onConfirm={() => changePerson(name, { administrator: true })}
        >
          An administrator can add and disable people, and set anyone’s password.
        </ConfirmDialog>
      )}
      {dialog === 'disable' && (
        <ConfirmDialog
          title={`Disable ${name}?`}
          confirmLabel="Disable"
          danger
          onClose={close}
          onConfirm={() => changePerson(name, { disabled: true })}
        >
          They can no longer sign in, and their devices, keys, shares and links stop working. Their files are
          kept.
        </ConfirmDialog>
      )}
    </li>
  );
}

function NewPasswordField(props: { value: string; onChange: (value: string) => void; autoFocus?: boolean }) {
  return (
    <TextField
      {...props}
      label="Password"
      type="password"
      autoComplete="new-password"
      hint="At least 8 characters. They can change it on their account page."
      minLength={8}
      isRequired
    />
  );
}

function PasswordDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const [password, setPassword] = useState('');
  async function save() {
    await changePerson(name, { password });
    toast(`The password of ${name} is changed.`);
  }
  return (
    <FormDialog
      title={`Set the password of ${name}`}
      submitLabel="Set password"
      onClose={onClose}
      onSubmit={save}
    >
      <NewPasswordField value={password} onChange={setPassword} autoFocus />
    </FormDialog>
  );
}

function AddDialog({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState('');
  const [fullName, setFullName] = useState('');
  const [password, setPassword] = useState('');
  const [administrator, setAdministrator] = useState(false);
  async function add() {
    const body = { name: name.trim(), display_name: fullName.trim() || undefined, password, administrator };
    await unwrap(api.POST('/api/v1/people', { body }));
    await queryClient.invalidateQueries({ queryKey });
  }
  return (
    <FormDialog title="Add a person" submitLabel="Add" onClose={onClose} onSubmit={add}>
      <TextField
        label="User name"
        hint="They sign in with this."
        autoComplete="off"
        value={name}
        onChange={setName}
        isRequired
        autoFocus
      />
      <TextField label="Full name (optional)" autoComplete="off" value={fullName} onChange={setFullName} />
      <NewPasswordField value={password} onChange={setPassword} />
      <Checkbox isSelected={administrator} onChange={setAdministrator}>
        Administrator
      </Checkbox>
    </FormDialog>
  );
}
