// @ts-check
// The blog's functions. Each call is one transaction: all of its writes commit, or none does.

/** @import { Functions, Tx } from "./app.d" */

const TAGS_MAX = 10;
const TAG_LENGTH_MAX = 30;
const SLUG_LENGTH_MAX = 80;

/** @type {Functions["publishArticle"]} */
export async function publishArticle({ draft }, tx) {
  const slug = await freeSlug(tx, draft.title);
  const tags = await saveTags(tx, draft.tags);
  const { createArticle } = await tx.admin(
    `mutation ($data: ArticleCreate!) { createArticle(data: $data) { article { id } } }`,
    { data: { ...draft, slug, tags: { connect: tags }, author: { connect: { id: userId(tx) } } } },
  );
  return createArticle.article;
}

/** @type {Functions["reviseArticle"]} */
export async function reviseArticle({ slug, draft }, tx) {
  const { article } = await tx.run(
    `query ($slug: String!) { article(by: { slug: $slug }) { id title author { id } } }`,
    { slug },
  );
  // No rule applies to tx.admin, so the function decides who may write.
  if (!article || article.author.id !== tx.user?.id) return tx.fail("NOT_YOURS", "You have no such article.");

  if (slugOf(draft.title) !== slugOf(article.title)) slug = await freeSlug(tx, draft.title);
  const tags = await saveTags(tx, draft.tags);
  await tx.admin(
    `mutation ($id: ID!, $data: ArticleUpdate!) { updateArticle(by: { id: $id }, data: $data) { article { id } } }`,
    { id: article.id, data: { ...draft, slug, tags: { set: tags } } },
  );
  return article.id;
}

/**
 * The slug of a title, with a suffix if it is taken. If another call takes it first, this one runs again.
 * @param {Tx} tx
 * @param {string} title
 */
async function freeSlug(tx, title) {
  const slug = slugOf(title);
  const { article } = await tx.admin(`query ($slug: String!) { article(by: { slug: $slug }) { id } }`, { slug });
  return article ? `${slug}-${Math.random().toString(36).slice(2, 10)}` : slug;
}

/**
 * "Crème brûlée, again!" becomes "creme-brulee-again".
 * @param {string} title
 */
function slugOf(title) {
  const plain = title.normalize("NFKD").replace(/\p{Mark}/gu, "").toLowerCase();
  return plain.slice(0, SLUG_LENGTH_MAX).match(/[a-z0-9]+/g)?.join("-") ?? "article";
}

/**
 * Creates the tags that are new, and returns the keys of all.
 * @param {Tx} tx
 * @param {readonly string[]} names
 */
async function saveTags(tx, names) {
  const tags = [...new Set(names.map((name) => name.trim().toLowerCase()))].map((name) => ({ name }));
  if (tags.length > TAGS_MAX || tags.some(({ name }) => !name || name.length > TAG_LENGTH_MAX)) {
    return tx.fail("TAGS", `An article has at most ${TAGS_MAX} tags of 1 to ${TAG_LENGTH_MAX} characters.`);
  }
  await tx.admin(
    `mutation ($tags: [TagCreate!]!) {
      createTags(data: $tags, onConflict: { key: NAME, action: IGNORE }) { affectedCount }
    }`,
    { tags },
  );
  return tags;
}

/** @param {Tx} tx */
function userId(tx) {
  return tx.user?.id ?? tx.fail("NO_USER", "Sign in as a user.");
}
