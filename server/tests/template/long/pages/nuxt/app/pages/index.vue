<script setup lang="ts">
import { connect } from '@vivarium-db/client';
import { signIn, Tasks } from '~~/tasks';

const url = useRuntimeConfig().public.vivariumUrl;
const db = connect({ url, session: import.meta.client ? localStorage : undefined });
const session = useStore(db.session);
const list = useStore(db.live(Tasks));
</script>

<template>
  <ClientOnly>
    <button v-if="!session.user" type="button" @click="signIn(db)">Sign in</button>
    <p v-for="task in list.data?.tasks.nodes" :key="task.id">{{ task.text }}</p>
  </ClientOnly>
</template>
