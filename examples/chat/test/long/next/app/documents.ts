import { graphql } from '../vivarium/graphql';

export const Newest = graphql(`
  subscription Newest {
    messages(orderBy: { sentAt: DESC }, first: 20) { nodes { id text } }
  }
`);
