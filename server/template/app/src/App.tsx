import { useSession } from '@vivarium-db/client/react';
import { useState } from 'react';
import { db } from './db';
import { Header } from './Header';
import { Outbox } from './Outbox';
import { SignIn } from './SignIn';
import { SignInLink, tokenOfLink } from './SignInLink';
import { Tasks } from './Tasks';
import { Update } from './Update';

export function App() {
  const { user } = useSession(db);
  const [hasLink, setHasLink] = useState(() => tokenOfLink() !== '');

  function closeLink() {
    history.replaceState(null, '', '/');
    setHasLink(false);
  }

  return (
    <>
      {import.meta.env.PROD && <Update />}
      {/* The key keeps one user's drafts from the next. */}
      <main key={user?.id}>
        {hasLink && <SignInLink onClose={closeLink} />}
        {!hasLink && !user && <SignIn />}
        {!hasLink && user && (
          <>
            <Header />
            <Tasks />
            <Outbox />
          </>
        )}
      </main>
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
