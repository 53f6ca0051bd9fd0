export async function latest(_, tx) {
  const { docs } = await tx.admin(`{ docs(orderBy: { id: DESC }, first: 1) { nodes { id } } }`);
  return docs.nodes[0];
}
