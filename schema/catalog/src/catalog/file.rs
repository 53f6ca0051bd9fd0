//! `File`: an embedded type with a fixed number. Its members describe bytes that are stored beside the record.

use super::{Catalog, Collection, Field, FieldKind, TypeId};
use vivarium_storage::{CollectionId, FieldId};

/// The number of the type `File`, in a catalog that has it.
pub const FILE_TYPE: TypeId = TypeId::MAX;

/// The numbers of the members of `File`, which are those of their order in its definition.
pub struct FileMember;

impl FileMember {
    /// The path of its download.
    pub const URL: FieldId = FieldId(1);
    /// The name that it was uploaded with.
    pub const NAME: FieldId = FieldId(2);
    /// Its media type.
    pub const TYPE: FieldId = FieldId(3);
    /// The number of its bytes.
    pub const SIZE: FieldId = FieldId(4);
    /// Their digest.
    pub const SHA256: FieldId = FieldId(5);
}

impl Field {
    /// Whether its type is `File`.
    pub fn is_file(&self) -> bool {
        self.kind == FieldKind::Embedded(FILE_TYPE)
    }
}

impl Collection {
    /// Its fields of the type `File`.
    pub fn file_fields(&self) -> impl Iterator<Item = &Field> {
        self.fields.iter().filter(|field| field.is_file())
    }

    /// For each of those, the collection that has the first chunks of its files.
    pub fn first_chunks(&self) -> impl Iterator<Item = CollectionId> {
        self.file_fields().map(|field| self.id.of_chunks(field.id, 0))
    }
}

impl Catalog {
    /// Whether it has the type `File`.
    pub fn has_files(&self) -> bool {
        self.upload_type.is_some()
    }

    /// The name of the scalar `Upload`. Only a catalog with files has one.
    pub(crate) fn upload_name(&self) -> &str {
        self.upload_type.as_deref().expect("a catalog with files has a scalar for uploads")
    }
}
