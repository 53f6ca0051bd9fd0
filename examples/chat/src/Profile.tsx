// The user's own account: its picture, and signing out.

import type { ChangeEvent } from 'react';
import { graphql } from '../vivarium/graphql';
import { Account } from './Account';
import { useReport } from './Alerts';
import { Avatar, type Person } from './Avatar';
import { db } from './db';

/** Small enough for the @check of `User.picture`. */
const PICTURE_PIXELS = 128;

const SetPicture = graphql(`
  mutation SetPicture($picture: Upload!) {
    updateUser(by: { id: "$user.id" }, data: { picture: $picture }) { user { id } }
  }
`);

/** The middle square of an image, as a JPEG. */
async function thumbnail(file: File): Promise<Blob> {
  const image = await createImageBitmap(file);
  const side = Math.min(image.width, image.height);
  const canvas = new OffscreenCanvas(PICTURE_PIXELS, PICTURE_PIXELS);
  const middle = [(image.width - side) / 2, (image.height - side) / 2, side, side] as const;
  canvas.getContext('2d')?.drawImage(image, ...middle, 0, 0, PICTURE_PIXELS, PICTURE_PIXELS);
  return canvas.convertToBlob({ type: 'image/jpeg', quality: 0.8 });
}

export function Profile({ me }: { me?: (Person & { email: string | null }) | null }) {
  const report = useReport();

  function upload(event: ChangeEvent<HTMLInputElement>) {
    const file = event.target.files?.[0];
    if (!file) return;
    thumbnail(file)
      .then(picture => db.request(SetPicture, { picture }))
      .catch(report);
  }

  return (
    <footer className="profile">
      {me && (
        <div className="person">
          <label className="picture" title="Change your picture">
            <Avatar person={me} />
            <input type="file" accept="image/*" aria-label="Change your picture" onChange={upload} />
          </label>
          <p>
            {me.name}
            <br />
            <small>{me.email}</small>
          </p>
        </div>
      )}
      <Account />
      <button type="button" onClick={() => db.auth.signOut().catch(report)}>
        Sign out
      </button>
    </footer>
  );
}
