// The operations that every client sends. Relay requires their names to begin with the name of their module.

export const operations = {
  NotesLiveSubscription: `subscription NotesLiveSubscription($owner: String!) {
    notes(where: { owner: { eq: $owner } }, first: 10) { nodes { id text } }
  }`,
  NotesChangesSubscription: `subscription NotesChangesSubscription($owner: String!, $after: CommitVersion) {
    noteChanges(where: { owner: { eq: $owner } }, after: $after) { kind note { id text } }
  }`,
  NotesCreateMutation: `mutation NotesCreateMutation($owner: String!, $text: String!) {
    createNote(data: { owner: $owner, text: $text }) { note { id } commit { version } }
  }`,
  NotesUpdateMutation: `mutation NotesUpdateMutation($id: ID!, $text: String!) {
    updateNote(by: { id: $id }, data: { text: $text }) { commit { version } }
  }`,
};

export type Operation = keyof typeof operations;
export type Variables = Record<string, string | undefined>;

export interface Results {
  NotesLiveSubscription: { notes: { nodes: { text: string }[] } };
  NotesChangesSubscription: { noteChanges: { kind: string; note: { text: string } }[] };
  NotesCreateMutation: { createNote: { note: { id: string }; commit: { version: string } } };
  NotesUpdateMutation: unknown;
}
