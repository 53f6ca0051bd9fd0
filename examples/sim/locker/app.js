export async function take({ name }, tx) {
  const { parcel } = await tx.admin(`query ($name: String!) { parcel(by: { name: $name }) { id grams } }`, { name });
  await tx.admin(`mutation ($id: ID!) { deleteParcel(by: { id: $id }) { deletedId } }`, { id: parcel.id });
  return parcel.grams;
}
