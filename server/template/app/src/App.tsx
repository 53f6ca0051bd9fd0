import { useSession } from '@vivarium-db/client/react';
import { db } from './db';
import { Header } from './Header';
import { Outbox } from './Outbox';
import { LinkOffer, SignIn } from './SignIn';
import { Tasks } from './Tasks';
import { Update } from './Update';

export function App() {
  const { user } = useSession(db);
  return (
    <>
      {import.meta.env.PROD && <Update />}
      {user ? (
        <main key={user.id}>
          <Header />
          <LinkOffer />
          <Tasks />
          <Outbox />
        </main>
      ) : (
        <main>
          <SignIn />
        </main>
      )}
      {import.meta.env.DEV && (
        <footer>
          Edit <code>src/Tasks.tsx</code>, or open the{' '}
          <a href={`${db.url}/`} target="_blank" rel="noreferrer">
            playground
          </a>
          .
        </footer>
      )}
    </>
  );
}
