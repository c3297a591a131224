import { unwrap } from '../../../api';
import { SuggestField } from '../../sharing/SuggestField';
import { admin } from '../shared';

const LISTS = {
  user: '/v1/users',
  group: '/v1/user-groups',
  policy: '/v1/policies',
  bucket: '/v1/buckets',
} as const;
const SUGGESTIONS = 20;

interface NameFieldProps {
  kind: keyof typeof LISTS;
  label: string;
  value: string;
  onChange: (value: string) => void;
  isRequired?: boolean;
  placeholder?: string;
}

/** Takes the name of an existing user, group, shared policy or bucket. */
export function NameField({ kind, ...props }: NameFieldProps) {
  async function suggest(search: string) {
    const found = await unwrap(admin.GET(LISTS[kind], { params: { query: { search, limit: SUGGESTIONS } } }));
    return found.map(({ name }) => name);
  }
  return <SuggestField {...props} source={LISTS[kind]} suggest={suggest} />;
}
