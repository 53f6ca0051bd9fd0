<script setup lang="ts">
import { connect } from '@vivarium-db/client';
import { Tasks } from '~~/tasks';

const db = connect({ url: useRuntimeConfig().public.vivariumUrl, token: useCookie('session').value ?? undefined });
const { data: initial } = await useAsyncData(() => db.live(Tasks).first());
const list = useStore(db.live(Tasks, {}, { initial: initial.value }));
</script>

<template>
  <p v-for="task in list.data?.tasks.nodes" :key="task.id">{{ task.text }}</p>
</template>
