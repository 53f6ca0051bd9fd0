import { useSession } from '@vivarium-db/client/react';
import { db } from './db';
import { SignIn } from './SignIn';
import { Tasks } from './Tasks';

export function App() {
  const { user } = useSession(db);
  return <main>{user ? <Tasks key={user.id} /> : <SignIn />}</main>;
}
