<script lang="ts">
import { connect } from '@vivarium-db/client';
import { browser } from '$app/environment';
import { Tasks } from '../../../tasks';

const { data } = $props();
const list = $derived(connect(data.options).live(Tasks, {}, { initial: data.initial }));
// Reading `$list` on the server would open a subscription there.
const result = $derived(browser ? $list.data : data.initial);
</script>

{#each result?.tasks.nodes ?? [] as task (task.id)}<p>{task.text}</p>{/each}
