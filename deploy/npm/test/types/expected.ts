// What gql.tada must infer from the generated graphql.ts. It is compiled within the created app.

import { graphql, type ResultOf, type VariablesOf } from './vivarium/graphql';

type Same<A, B> = [A, B] extends [B, A] ? true : false;

const Shop = graphql('query ($by: ShopKey!) { shop(by: $by) { size sales price opened at notes } }');
export const scalars: Same<
  NonNullable<ResultOf<typeof Shop>['shop']>,
  {
    size: 'SMALL' | 'LARGE';
    sales: string;
    price: string | null;
    opened: string | null;
    at: { latitude: number; longitude: number } | null;
    notes: unknown;
  }
> = true;
export const oneOf: Same<VariablesOf<typeof Shop>, { by: { id: string } | { name: string } }> = true;

const Abstract = graphql(
  '{ places { nodes { __typename ... on Shop { sales } } } nameds { nodes { __typename name } } }',
);
export const union: Same<
  ResultOf<typeof Abstract>['places']['nodes'],
  ({ __typename: 'Shop'; sales: string } | { __typename: 'Park' })[]
> = true;
export const possibleTypes: Same<ResultOf<typeof Abstract>['nameds']['nodes'][0]['__typename'], 'Shop' | 'Park'> = true;

const Create = graphql('mutation ($data: ShopCreate!) { createShop(data: $data) { shop { id } } }');
export const enough: VariablesOf<typeof Create> = { data: { name: 'Corner', sales: '1' } };
// @ts-expect-error: sales has no default.
export const tooLittle: VariablesOf<typeof Create> = { data: { name: 'Corner' } };
