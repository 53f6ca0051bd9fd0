import { connect } from '@vivarium-db/client';
import { env } from '$env/dynamic/public';
import { Tasks } from '../../../tasks';
import type { PageServerLoad } from './$types';

export const load: PageServerLoad = async ({ cookies }) => {
  const options = { url: env.PUBLIC_VIVARIUM_URL as string, token: cookies.get('session') };
  return { options, initial: await connect(options).live(Tasks).first() };
};
