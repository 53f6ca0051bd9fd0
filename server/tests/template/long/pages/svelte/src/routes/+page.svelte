<script lang="ts">
import { connect } from '@vivarium-db/client';
import { browser } from '$app/environment';
import { env } from '$env/dynamic/public';
import { signIn, Tasks } from '../../tasks';

const db = connect({ url: env.PUBLIC_VIVARIUM_URL as string, session: browser ? localStorage : undefined });
const { session } = db;
const list = $derived(db.live(Tasks, {}, { skip: !$session.user }));
</script>

{#if !$session.user}<button type="button" onclick={() => signIn(db)}>Sign in</button>{/if}
{#each $list.data?.tasks.nodes ?? [] as task (task.id)}<p>{task.text}</p>{/each}
